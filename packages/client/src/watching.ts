/**
 * Implements the client's `watch`, which yields an app's placement after each change. A watch leaves an agent that has
 * no endpoint list for the app, and does not go back to older data after a failover.
 */
import type { Ask } from "./agents.ts";
import type { ClientSettings } from "./calls.ts";
import { isCurrent, YOUNGER_BY_MS } from "./gaps.ts";
import { AgeLineBuffer, estimatedAgeMs, isAgeLine, type ListAge } from "./list-age.ts";
import type { Placement } from "./placement.ts";
import { appUnknown, pathOf, selectionOf, type Wanted, type WatchOptions } from "./resolving.ts";
import { Scout } from "./scout.ts";
import { follow, type Stream } from "./streams.ts";
import { warnOfRetries } from "./warnings.ts";
import { placementAfter, type WatchEvent } from "./watch-events.ts";

/**
 * The key of an internal option. Its value is a tracker, which the watch updates with the endpoint list's age. The
 * tracker is an option rather than a parameter, so that a user's own wrapper of `watch` passes it on.
 */
export const AGE = Symbol("age");

export const KEEP_NEWER_MS = 60_000;

export async function* watch(
  settings: ClientSettings,
  app: string,
  options: WatchOptions & { readonly [AGE]?: ListAge },
): AsyncGenerator<Placement, void, void> {
  const stream = new Watch(settings, app, options, options[AGE]);
  for await (const placements of follow(settings, stream)) yield* placements;
}

class Watch implements Stream<Placement> {
  readonly scout: Scout;
  readonly #settings: ClientSettings;
  readonly #app: string;
  readonly #query: Wanted;
  readonly #ageTracker: ListAge | undefined;
  readonly #olderLists = new OlderListFilter();
  /** The agents that could not supply a list since the last list arrived. */
  readonly #urlsWithoutList = new Set<string>();
  #requestSentMs = 0;
  /** Set if the connected agent has promised to send age lines. */
  #eventsAwaitingAge: AgeLineBuffer | undefined;
  /** The placement after the latest event. Undefined until a snapshot arrives. */
  #latest: Placement | undefined;
  /** Which agent sent `#latest`, and when it arrived. */
  #arrival: { readonly url: string; readonly atMs: number } | undefined;
  /** The position from which the next connection resumes. If it is undefined, the agent starts with a snapshot. */
  #resumeToken: string | undefined;

  constructor(settings: ClientSettings, app: string, options: WatchOptions, ageTracker: ListAge | undefined) {
    this.#settings = settings;
    this.#app = app;
    this.#query = { everywhere: "true", ...selectionOf(options), ages: ageTracker === undefined ? undefined : "true" };
    this.#ageTracker = ageTracker;
    this.scout = new Scout(app, options);
  }

  next(): Ask {
    this.#requestSentMs = performance.now();
    return { path: pathOf(this.#app, "watch", { ...this.#query, from: this.#resumeToken }) };
  }

  onOpen(headers: Headers): void {
    this.#eventsAwaitingAge = headers.has("patina-ages") ? new AgeLineBuffer(this.#requestSentMs) : undefined;
  }

  read(events: readonly unknown[], url: string): Placement[] {
    const buffer = this.#eventsAwaitingAge;
    const batch = buffer === undefined ? { events, ageMs: undefined } : buffer.add(events);
    if (batch === undefined) return []; // The line with the age has not arrived yet.
    let placements: Placement[];
    try {
      placements = this.#apply(batch.events as readonly WatchEvent[], url);
    } catch (thrown) {
      this.#resumeToken = undefined; // Start over with a snapshot.
      throw thrown;
    }
    return this.#choose(placements, url, batch.ageMs);
  }

  /** Returns the placement after each change. Throws if the watch must move on to the next agent. */
  #apply(events: readonly WatchEvent[], url: string): Placement[] {
    const placements: Placement[] = [];
    let lastEvent: WatchEvent | undefined;
    for (const event of events) {
      const isKeepAlive = Object.keys(event).length === 0;
      if (isKeepAlive || isAgeLine(event)) continue;
      this.#latest = placementAfter(this.#latest, event);
      this.#resumeToken = "token" in event ? event.token : undefined;
      if (this.#latest !== undefined && !isLocationUnknown(event)) placements.push(this.#latest);
      lastEvent = event;
    }
    if (lastEvent !== undefined && this.#latest !== undefined) this.#acceptOrFailOver(this.#latest, lastEvent, url);
    return placements;
  }

  #acceptOrFailOver(placement: Placement, lastEvent: WatchEvent, url: string): void {
    this.#arrival = { url, atMs: performance.now() };
    const lacksList = isLocationUnknown(lastEvent) || placement.endpoints === undefined;
    if (lacksList) this.#throwUnlessAllAgentsTried(url);
    else this.#urlsWithoutList.clear();
    this.scout.note(placement);
  }

  /**
   * An agent may have no list, for example because it cannot reach the app's regions. Each agent is then tried once. If
   * none has a list, the watch stays connected and waits for one.
   */
  #throwUnlessAllAgentsTried(url: string): void {
    const { agents, onRetry = warnOfRetries } = this.#settings;
    if (this.#urlsWithoutList.has(url)) return;
    this.#urlsWithoutList.add(url);
    if (this.#urlsWithoutList.size < agents.urls.length) throw appUnknown(this.#app);
    onRetry(appUnknown(this.#app));
  }

  /**
   * Chooses which placements to yield. A keep-alive brings no new placements, but still confirms that the latest list
   * is current.
   */
  #choose(newPlacements: Placement[], url: string, reportedAgeMs: number | undefined): Placement[] {
    const latest = this.#latest;
    const arrival = this.#arrival;
    const nowMs = performance.now();
    if (latest?.endpoints === undefined) return newPlacements; // There is no list that could be outdated.
    if (arrival?.url !== url) return []; // After a failover, the new agent cannot confirm a list that it never sent.

    const wasAlreadyYielded = latest === this.#olderLists.lastAccepted;
    const isAccepted = this.#olderLists.tryAccept(latest, url, arrival.atMs, nowMs);
    if (!isAccepted) return [];
    this.#ageTracker?.set(reportedAgeMs ?? estimatedAgeMs(latest, nowMs - arrival.atMs));

    if (newPlacements.length > 0) return newPlacements;
    // After a wait, the filter can accept a list that it first rejected.
    return wasAlreadyYielded ? [] : [latest];
  }
}

/**
 * Keeps a watch from going back in time after a failover. Suppose that agent A reports that a machine was deleted, and
 * then fails. Agent B has been partitioned for a minute, so its endpoint list would bring that machine back.
 *
 * A list from another agent is therefore withheld if its data is clearly older than the last accepted list, by more
 * than the margin `YOUNGER_BY_MS`:
 * - If the older list never changes, its agent is probably isolated, and the list stays withheld.
 * - If it does change, its agent may be the only survivor, so the list is accepted after `KEEP_NEWER_MS`.
 */
class OlderListFilter {
  /** `dataAsOfMs` is the time up to which the placement's freshest region had every change. */
  #accepted: { readonly placement: Placement; readonly url: string; readonly dataAsOfMs: number } | undefined;
  /** Set while older lists are being withheld. */
  #withheld: { readonly url: string; readonly firstListJson: string; readonly sinceMs: number } | undefined;

  get lastAccepted(): Placement | undefined {
    return this.#accepted?.placement;
  }

  /** Accepts a placement that came from `url` at `arrivedMs`, or returns false if it must be withheld. */
  tryAccept(placement: Placement, url: string, arrivedMs: number, nowMs: number): boolean {
    const dataAsOfMs = nowMs - ageOfFreshestRegionMs(placement, nowMs - arrivedMs);
    const accepted = this.#accepted;
    const isOtherAgent = accepted !== undefined && accepted.url !== url;
    const isClearlyOlder = isOtherAgent && dataAsOfMs < accepted.dataAsOfMs - YOUNGER_BY_MS;
    if (isClearlyOlder && this.#withholds(placement, url, nowMs)) return false;
    this.#accepted = { placement, url, dataAsOfMs };
    this.#withheld = undefined;
    return true;
  }

  #withholds({ endpoints }: Placement, url: string, nowMs: number): boolean {
    const listJson = JSON.stringify(endpoints);
    // A further failover does not restart the waiting time.
    const sinceMs = this.#withheld?.sinceMs ?? nowMs;
    if (this.#withheld?.url !== url) this.#withheld = { url, firstListJson: listJson, sinceMs };
    const isUnchanged = listJson === this.#withheld.firstListJson;
    return isUnchanged || nowMs < sinceMs + KEEP_NEWER_MS;
  }
}

/** `elapsedMs` has passed since the agent stated the ages. A region that is neither stale nor expired counts as 0. */
function ageOfFreshestRegionMs({ regions }: Placement, elapsedMs: number): number {
  const ages = regions.map((region) => (isCurrent(region) ? 0 : region.ageMs + elapsedMs));
  return ages.length === 0 ? 0 : Math.min(...ages);
}

/**
 * Whether the agent could not find out where the app runs. The watch yields no placement for such an event, so that the
 * application keeps its last list.
 */
function isLocationUnknown(event: WatchEvent): boolean {
  return "snapshot" in event && event.snapshot.missing !== undefined;
}
