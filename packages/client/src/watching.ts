/**
 * Implements the client's `watch`, which turns an agent's stream of events into the app's full placement after each
 * change. It resumes from a token after a disconnect, and continues at another agent if necessary. If that agent's data
 * is older, the watch holds it back, so that a failover does not bring deleted machines back.
 */
import type { Ask } from "./agents.js";
import { callAt } from "./calls.js";
import { isCurrent, type Listing, YOUNGER_BY_MS } from "./gaps.js";
import { type AgeLine, estimatedAgeMs, type ListAge, Transit } from "./list-age.js";
import { PatinaError } from "./patina-error.js";
import { type Placement, placementAfter, type WatchEvent } from "./placement.js";
import { TRIAL_WITHIN_MS } from "./preference.js";
import { appUnknown, listCall, pathOf, selectionOf, type WatchOptions } from "./resolving.js";
import { Scout } from "./scout.js";
import { firstEventAt, follow, type Follower, type Stream, warn } from "./streams.js";

/**
 * The key under which `followApp` passes its age tracker to `watch`. It travels in the options, so that it also gets
 * through a user's own wrapper of the client.
 */
export const AGE = Symbol("age");

/** After a failover to an agent with older data, the last list stays. If that agent's list then changes, it stays for at most this long. */
export const KEEP_NEWER_MS = 60_000;

export async function* watch(
  follower: Follower,
  app: string,
  options: WatchOptions & { readonly [AGE]?: ListAge },
): AsyncGenerator<Placement, void, void> {
  for await (const states of follow(follower, new Watch(follower, app, options, options[AGE]))) yield* states;
}

class Watch implements Stream<Placement> {
  readonly scout: Scout;
  readonly #follower: Follower;
  readonly #app: string;
  /** The query parameters of the watch's requests. */
  readonly #query: Parameters<typeof pathOf>[2];
  readonly #age: ListAge | undefined;
  /** The agents that could not supply an endpoint list since the last list arrived. */
  readonly #agentsWithoutList = new Set<string>();
  /** The position from which the next connection resumes. If it is undefined, the agent starts with a snapshot. */
  #resumeToken: string | undefined;
  /** The placement after the latest event, which may not have been yielded. Undefined until a snapshot arrives. */
  #state: Placement | undefined;
  /** The agent that sent `#state`, and when it did. */
  #statedBy: string | undefined;
  #statedMs = 0;
  /** When the request for the current connection was sent. */
  #askedMs = 0;
  /**
   * Set while the agent sends lines with the list's age. Events are then buffered until the age line that follows them.
   */
  #ageTracking: { readonly transit: Transit; readonly waiting: unknown[] } | undefined;
  /** The last list that was yielded, its agent, and the time up to which its most current region had every change. */
  #lastYielded: { readonly state: Placement; readonly url: string; readonly newestMs: number } | undefined;
  /** Set while older lists are held back: their agent, its first list as JSON, and when holding back began. */
  #withheld: { readonly url: string; readonly text: string; readonly sinceMs: number } | undefined;

  constructor(follower: Follower, app: string, options: WatchOptions, age: ListAge | undefined) {
    this.#follower = follower;
    this.#app = app;
    this.#age = age;
    const selection = selectionOf(options);
    const trialRequest = { path: pathOf(app, "watch", { everywhere: "true", ...selection }) };
    this.#query = { everywhere: "true", ...selection, ages: age && "true" };
    this.scout = new Scout({
      watched: async (caller, url) => listIn(await firstEventAt(caller, url, trialRequest)),
      listed: async (caller, url) => callAt(caller, url, listCall(app, "endpoints", selection), TRIAL_WITHIN_MS),
      hasNear: options.near !== undefined,
    });
  }

  next(): Ask {
    this.#askedMs = performance.now();
    return { path: pathOf(this.#app, "watch", { ...this.#query, from: this.#resumeToken }) };
  }

  onOpen(headers: Headers): void {
    this.#ageTracking = headers.has("patina-ages") ? { transit: new Transit(this.#askedMs), waiting: [] } : undefined;
  }

  read(events: readonly unknown[], url: string): Placement[] {
    if (this.#ageTracking === undefined) return this.#take(events, url, undefined);
    const { transit, waiting } = this.#ageTracking;
    waiting.push(...events);
    // Take the events up to the last age line. Later ones stay in the buffer.
    const ready = waiting.splice(0, waiting.findLastIndex(isAgeLine) + 1);
    const line = ready.at(-1);
    if (!isAgeLine(line)) return [];
    const delayMs = transit.delayMs(line, performance.now());
    return this.#take(ready, url, line.ageMs === undefined ? undefined : line.ageMs + delayMs);
  }

  /** Applies the events, and returns the placements to yield. `ageMs` is undefined if the agent has reported no age. */
  #take(events: readonly unknown[], url: string, ageMs: number | undefined): Placement[] {
    const states = this.#apply(events, url);
    const state = this.#state;
    const lastYielded = this.#lastYielded;
    const nowMs = performance.now();
    if (state?.endpoints === undefined) return states;
    const newestMs = nowMs - youngestMs(state, nowMs - this.#statedMs);
    // A keep-alive also confirms the list, but not if the list came from the previous agent.
    if (this.#statedBy !== url) return [];
    // After a change of agent, check whether the new agent's data is clearly older than what was last yielded.
    const isOlder =
      lastYielded !== undefined && lastYielded.url !== url && newestMs < lastYielded.newestMs - YOUNGER_BY_MS;
    if (isOlder && this.#withholds(state, url, nowMs)) return [];
    // A list that was held back is yielded now, even if these events have not changed it.
    if (states.length === 0 && state !== lastYielded?.state) states.push(state);
    this.#lastYielded = { state, url, newestMs };
    this.#withheld = undefined;
    this.#age?.set(ageMs ?? estimatedAgeMs(state, nowMs - this.#statedMs));
    return states;
  }

  /**
   * Whether to hold back an older list. If it never changes, its agent is probably isolated. If it does change, its
   * agent may be the only survivor, so the list is accepted after `KEEP_NEWER_MS`.
   */
  #withholds({ endpoints }: Placement, url: string, nowMs: number): boolean {
    const text = JSON.stringify(endpoints);
    if (this.#withheld?.url !== url) this.#withheld = { url, text, sinceMs: this.#withheld?.sinceMs ?? nowMs };
    return text === this.#withheld.text || nowMs < this.#withheld.sinceMs + KEEP_NEWER_MS;
  }

  /** Returns the states after these events. Throws if the next agent should be asked. */
  #apply(events: readonly unknown[], url: string): Placement[] {
    const states: Placement[] = [];
    const previousState = this.#state;
    let latestToken = this.#resumeToken;
    this.#resumeToken = undefined; // After an error below, the watch starts over with a snapshot.
    for (const event of events as readonly WatchEvent[]) {
      if (Object.keys(event).length === 0 || isAgeLine(event)) continue; // These lines do not change the placement.
      // An old worker ignores `everywhere`, and sends its own region's lines, in which `region` is just a name.
      if ("region" in event && typeof event.region === "string") throw agentTooOld(url);
      this.#state = placementAfter(this.#state, event);
      latestToken = "token" in event ? event.token : undefined;
      if (this.#state !== undefined && !isUnknown(event)) states.push(this.#state);
    }
    const state = this.#state;
    const lastKnownState = states.at(-1);
    // Only old agents omit `complete`.
    if (lastKnownState !== undefined && lastKnownState.complete === undefined) {
      this.#state = undefined;
      throw agentTooOld(url);
    }
    if (state !== previousState && state !== undefined) {
      this.#statedBy = url;
      this.#statedMs = performance.now();
      // The two states differ if the latest event said that no region could tell where the app is.
      if (state === lastKnownState && state.endpoints !== undefined) this.#agentsWithoutList.clear();
      else this.#noteUnable(url);
      this.scout.note(state);
    }
    this.#resumeToken = latestToken;
    return states;
  }

  /**
   * Handles an agent that has no list, by throwing so that the next agent is tried. Once all have been tried, the watch
   * stays at the last one, and waits for a list.
   */
  #noteUnable(url: string): void {
    const { agents, onRetry = warn } = this.#follower;
    if (this.#agentsWithoutList.has(url)) return;
    if (this.#agentsWithoutList.add(url).size < agents.urls.length) throw appUnknown(this.#app);
    onRetry(appUnknown(this.#app));
  }
}

function isAgeLine(event: unknown): event is AgeLine {
  return typeof event === "object" && event !== null && "openMs" in event;
}

/** The age of the list's most current region. `sinceMs` has passed since the agent stated the ages. */
function youngestMs({ regions }: Placement, sinceMs: number): number {
  const ages = regions.map((region) => (isCurrent(region) ? 0 : region.ageMs + sinceMs));
  return ages.length === 0 ? 0 : Math.min(...ages);
}

/** Returns the list in a watch's first event, or undefined if there is none or the agent is too old. */
function listIn(event: unknown): Listing | undefined {
  const state = placementAfter(undefined, (event ?? {}) as WatchEvent);
  return state?.endpoints === undefined || state.complete === undefined ? undefined : state;
}

/** No region could say where the app is, so the caller keeps its last list. */
function isUnknown(event: WatchEvent): boolean {
  return "snapshot" in event && event.snapshot.missing !== undefined;
}

/** A watch of 0.3.0 or older ignores `tags` and `regions`, so its lists must not be used. The status makes the client try the next agent. */
function agentTooOld(url: string): PatinaError {
  const message = `${url} runs Patina 0.3.0 or older, whose watches this client cannot use`;
  return new PatinaError("not-ready", message, { status: 503, hint: "Upgrade that agent." });
}
