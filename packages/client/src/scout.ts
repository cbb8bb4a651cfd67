/**
 * Searches in the background for a better agent, while a client's watch stays connected to the agent in use. Each watch
 * has its own scout, because an agent may have good endpoint lists for only some apps.
 *
 * A watch moves for two reasons. Its list may have a gap: for example, its agent has lost contact with fra, while
 * another agent still lists the machines there. Or it returns after a failover: if the user listed the agents A, B and
 * C, and the watch is at C, then A and B are _preferred_.
 *
 * Keeping a watch open at every agent would be quicker, but would multiply the streams of a healthy fleet.
 */
import { type Ask, TRIAL_EVERY_MS, TRIAL_WITHIN_MS } from "./agents.ts";
import { type Call, callAt, type Caller } from "./calls.ts";
import { compare, gapsOf, isCurrent, isNoWorse, type Listing } from "./gaps.ts";
import { listCall, pathOf, selectionOf, type WatchOptions } from "./resolving.ts";
import { firstEventAt } from "./streams.ts";
import { placementAfter, type WatchEvent } from "./watch-events.ts";

/** How often the scout checks whether a search is due. */
const CHECK_EVERY_MS = TRIAL_EVERY_MS / 4;

/** The pause between searches doubles up to this limit, because every agent may have the same gap for days. */
export const SEARCH_EVERY_MAX_MS = 8000;

/** A response that takes this long suggests that the client's own network was down when the request was sent. */
const SLOW_AFTER_MS = 1500;
/** This spans two searches, so that each outage of a flapping link extends it. */
export const AVOID_SLOW_FOR_MS = 20_000;

export class Scout {
  readonly #watchRequest: Ask;
  readonly #lookupRequest: () => Call<Listing>;
  readonly #hasNear: boolean;
  /** The watch's latest endpoint list, which can change during a search. It is `{}` until the first list arrives. */
  #watchedList: Listing = {};
  #gaps: readonly string[] = [];
  #pauseMs = TRIAL_EVERY_MS;
  /** When the next search is due, by the monotonic clock. */
  #dueMs = 0;
  /** When each agent last kept a search waiting, by its URL. */
  readonly #lastSlowMs = new Map<string, number>();

  constructor(app: string, options: WatchOptions) {
    const selection = selectionOf(options);
    this.#watchRequest = { path: pathOf(app, "watch", { everywhere: "true", ...selection }) };
    this.#lookupRequest = () => listCall(app, "endpoints", selection);
    this.#hasNear = options.near !== undefined;
  }

  /** Records the watch's latest list. A new gap brings the next search forward. */
  note(list: Listing): void {
    const earlierGaps = this.#gaps;
    this.#watchedList = list;
    this.#gaps = gapsOf(list);
    if (this.#gaps.every((gap) => earlierGaps.includes(gap))) return;
    // Wait before searching, so that a brief gap does not move the watch. A further gap never postpones the search.
    const soonMs = performance.now() + TRIAL_EVERY_MS;
    this.#dueMs = earlierGaps.length > 0 ? Math.min(this.#dueMs, soonMs) : soonMs;
    this.#pauseMs = TRIAL_EVERY_MS;
  }

  /** Runs for as long as the watch is connected to `url`, and calls `moveTo` if it finds a better agent. */
  async searchUntilAborted(caller: Caller, url: string, moveTo: (betterUrl: string) => void): Promise<void> {
    const isAborted = (): boolean => caller.signal?.aborted === true;
    while (!isAborted()) {
      // The timer must not keep the process alive if the user abandons the watch. Browsers have no `unref`.
      await new Promise((resolve) => (setTimeout(resolve, CHECK_EVERY_MS) as { unref?: () => void }).unref?.());
      if (isAborted()) return;
      const betterUrl = await this.#searchIfDue(caller, url).catch(() => undefined);
      if (betterUrl !== undefined && !isAborted()) moveTo(betterUrl);
    }
  }

  /** Runs whichever of three searches fits the situation, and returns the URL of the agent to move to, if any. */
  async #searchIfDue(caller: Caller, urlInUse: string): Promise<string | undefined> {
    const { preference } = caller.agents;
    const hasGaps = this.#gaps.length > 0;
    // Failed agents are retried on a schedule that the whole client shares, so that many watches do not flood them.
    if (!hasGaps && !preference.hasWorkingAgentBefore(urlInUse)) return this.#findRecoveredAgent(caller, urlInUse);

    const isOnlyAgent = preference.userOrder.length < 2;
    if (isOnlyAgent || performance.now() < this.#dueMs) return undefined;
    const url = await (hasGaps ? this.#findBetterAgent(caller, urlInUse) : this.#findPreferredAgent(caller, urlInUse));
    this.#dueMs = performance.now() + this.#pauseMs;
    this.#pauseMs = Math.min(SEARCH_EVERY_MAX_MS, 2 * this.#pauseMs);
    return url;
  }

  /** Asks all agents at once, and returns the first agent, in the user's order, that is worth moving to. */
  async #findBetterAgent(caller: Caller, urlInUse: string): Promise<string | undefined> {
    const { preference } = caller.agents;
    // Ask the agent in use too, because a watch's list and a lookup's response are not directly comparable. Otherwise
    // B's response could beat the watch at A, then A's response could beat the watch at B, and so on forever.
    const responses = new Map(preference.userOrder.map((url) => [url, this.#lookUp(caller, url)]));
    const responseInUse = await responses.get(urlInUse);
    const listInUse =
      responseInUse === undefined ? this.#watchedList : withCurrentRegions(responseInUse, this.#watchedList);

    for (const [url, response] of responses) {
      if (url === urlInUse) continue;
      const candidateList = await response;
      if (candidateList === undefined) continue;
      // Between the outages of a flapping link, other hosts have better lists. But those omit the flapping host's own
      // machines, which are the only ones that its clients can reach during the next outage.
      const wasSlow = performance.now() - (this.#lastSlowMs.get(url) ?? -Infinity) < AVOID_SLOW_FOR_MS;
      if (wasSlow && (listInUse.endpoints ?? []).length > 0) continue;
      const verdict = compare(candidateList, listInUse, this.#hasNear);
      if (verdict === "worse") continue;
      // An equally good agent is worth the move only if the user listed it before the agent in use.
      if (verdict === "same" && !preference.before(urlInUse).includes(url)) continue;
      // Try a watch before moving, because an agent may serve lookups and still reject watches.
      const firstList = await this.#openWatch(caller, url).catch(() => undefined);
      if (firstList !== undefined) return url;
    }
    return undefined;
  }

  /** Asks all preferred agents at once, and returns the first whose list is as good as the watch's. */
  async #findPreferredAgent(caller: Caller, urlInUse: string): Promise<string | undefined> {
    const preferredUrls = caller.agents.preference.before(urlInUse);
    const verdicts = await Promise.all(preferredUrls.map(async (url) => this.#hasListAsGood(caller, url)));
    return preferredUrls.find((_, at) => verdicts[at]);
  }

  /** Asks only the preferred agents that have failed and are due for a retry. */
  async #findRecoveredAgent(caller: Caller, urlInUse: string): Promise<string | undefined> {
    const { preference } = caller.agents;
    const recoveredUrls: string[] = [];
    await preference.retryFailedAgentsBefore(urlInUse, async (url) => {
      const hasRecovered = await this.#hasListAsGood(caller, url);
      if (hasRecovered) recoveredUrls.push(url);
      return hasRecovered;
    });
    return preference.userOrder.find((url) => recoveredUrls.includes(url));
  }

  async #hasListAsGood(caller: Caller, url: string): Promise<boolean> {
    const candidateList = await this.#openWatch(caller, url).catch(() => undefined);
    return candidateList !== undefined && isNoWorse(candidateList, this.#watchedList);
  }

  /** Returns the list with which a new watch would start, or undefined if the agent has none. */
  async #openWatch(caller: Caller, url: string): Promise<Listing | undefined> {
    return listIn(await firstEventAt(caller, url, this.#watchRequest));
  }

  /** Returns the response of `/endpoints`, which also states the list's age. */
  async #lookUp(caller: Caller, url: string): Promise<Listing | undefined> {
    const askedMs = performance.now();
    const list = await callAt(caller, url, this.#lookupRequest(), TRIAL_WITHIN_MS).catch(() => undefined);
    if (performance.now() - askedMs >= SLOW_AFTER_MS) this.#lastSlowMs.set(url, performance.now());
    return list;
  }
}

/** Returns the response with the watch's up-to-date regions added. `compare` needs them, but a response has none. */
function withCurrentRegions(response: Listing, watchedList: Listing): Listing {
  return { ...response, regions: watchedList.regions?.filter(isCurrent) ?? [] };
}

/** Returns the list in a watch's first event, or undefined if the event lacks it, as from an early release. */
function listIn(event: unknown): Listing | undefined {
  const state = placementAfter(undefined, (event ?? {}) as WatchEvent);
  return state?.endpoints === undefined || state.complete === undefined ? undefined : state;
}
