/**
 * Searches in the background for a better agent while a client's watch stays open at its present one. The watch moves
 * if its endpoint list has gaps, such as a missing region, and another agent's list is better. It also returns to an
 * agent that the user listed earlier, once that agent's list is as good. Each watch decides for itself, because an
 * agent may be good for only some apps.
 */
import type { Caller } from "./calls.js";
import { compare, gapsOf, isCurrent, isNoWorse, type Listing } from "./gaps.js";
import { TRIAL_EVERY_MS } from "./preference.js";
import { SearchTimer } from "./search-timer.js";

/** How often the scout checks whether a search is due. */
const CHECK_EVERY_MS = TRIAL_EVERY_MS / 4;

export interface AgentProbes {
  /** The first state of a new watch at that agent; undefined if it has no list. */
  readonly openWatch: (caller: Caller, url: string) => Promise<Listing | undefined>;
  /** That agent's answer at `/endpoints`, which names its gaps and its age. */
  readonly getEndpoints: (caller: Caller, url: string) => Promise<Listing>;
  /** The watch specifies `near`, so the order of regions does not depend on the agent. */
  readonly hasNear: boolean;
}

export class Scout {
  readonly #probes: AgentProbes;
  /** The watch's latest state. Until the first one arrives, any list is good enough, and normal failover finds one. */
  #watchedList: Listing = {};
  /** Remembers the gaps in the watch's list, and decides from them when to search. */
  readonly #timer = new SearchTimer();

  constructor(probes: AgentProbes) {
    this.#probes = probes;
  }

  /** Takes the watch's latest state. A new gap brings the next search forward. */
  note(present: Listing): void {
    this.#watchedList = present;
    this.#timer.noteGaps(gapsOf(present));
  }

  /**
   * Runs for as long as the watch is connected to `url`, and calls `moveTo` if it finds a better agent. `caller` has
   * the client's list of agents, its timeouts and its abort signal.
   */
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

  async #searchIfDue(caller: Caller, url: string): Promise<string | undefined> {
    const { preference } = caller.agents;
    const { hasGaps } = this.#timer;
    // With gaps in the list, any agent may be better. Without gaps, only agents that the user listed earlier matter.
    const hasCandidates = hasGaps || preference.hasWorkingAgentBefore(url);
    if (!hasCandidates) return this.#retryFailedEarlierAgents(caller, url);
    const isOnlyAgent = preference.userOrder.length < 2;
    if (isOnlyAgent || !this.#timer.isDue) return undefined;
    const found = hasGaps ? await this.#findBetterAgent(caller, url) : await this.#findEarlierAgent(caller, url);
    this.#timer.noteSearched();
    return found;
  }

  /** Retries the failed agents on a schedule that the whole client shares, so that they get few requests. */
  async #retryFailedEarlierAgents(caller: Caller, url: string): Promise<string | undefined> {
    const recoveredUrls: string[] = [];
    await caller.agents.preference.retryFailedAgentsBefore(url, async (earlier) => {
      const isAsGood = await this.#isAsGood(caller, earlier);
      if (isAsGood) recoveredUrls.push(earlier);
      return isAsGood;
    });
    return caller.agents.preference.userOrder.find((it) => recoveredUrls.includes(it));
  }

  /** Returns the first agent that the user listed before `url`, and whose list is at least as good. */
  async #findEarlierAgent(caller: Caller, url: string): Promise<string | undefined> {
    const earlier = caller.agents.preference.before(url);
    const verdicts = await Promise.all(earlier.map(async (it) => this.#isAsGood(caller, it)));
    return earlier.find((_, at) => verdicts[at]);
  }

  async #isAsGood(caller: Caller, url: string): Promise<boolean> {
    const candidateList = await this.#probes.openWatch(caller, url).catch(() => undefined);
    return candidateList !== undefined && isNoWorse(candidateList, this.#watchedList);
  }

  /** Asks all agents at once, and returns the first one in the user's order that qualifies. */
  async #findBetterAgent(caller: Caller, url: string): Promise<string | undefined> {
    const { getEndpoints, openWatch, hasNear } = this.#probes;
    const { preference } = caller.agents;
    const answers = new Map(preference.userOrder.map((it) => [it, getEndpoints(caller, it).catch(() => undefined)]));
    const listInUse = this.#comparableListInUse(await answers.get(url));
    for (const [other, answer] of answers) {
      if (other === url) continue;
      const candidateList = await answer;
      if (candidateList === undefined) continue;
      const verdict = compare(candidateList, listInUse, hasNear);
      // An equally good agent is worth the move only if the user listed it earlier.
      const isWanted = verdict === "better" || (verdict === "same" && preference.before(url).includes(other));
      if (!isWanted) continue;
      // An agent may serve lookups and still reject watches.
      const firstList = await openWatch(caller, other).catch(() => undefined);
      if (firstList !== undefined) return other;
    }
    return undefined;
  }

  /**
   * The agent in use is judged by its `/endpoints` response like the others, or two agents could each look better than
   * the other. Such a response does not say which regions are up to date, so those are taken from the watch.
   */
  #comparableListInUse(response: Listing | undefined): Listing {
    if (response === undefined) return this.#watchedList;
    return { ...response, regions: this.#watchedList.regions?.filter(isCurrent) ?? [] };
  }
}
