/**
 * Searches in the background for a better agent while a client's watch stays open at its present one. Suppose that the
 * user listed the agents A, B and C, and that the watch is at B:
 *
 * - If B's endpoint list has gaps, such as a missing region, the lists of all agents are compared. The watch moves to A
 *   if its list is at least as good, and to C only if its list is better.
 * - Otherwise only A is probed, and the watch returns to A once its list is as good as B's.
 *
 * Each watch decides for itself, because an agent may be good for only some apps.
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
  #present: Listing = {};
  readonly #timer = new SearchTimer();

  constructor(probes: AgentProbes) {
    this.#probes = probes;
  }

  /** Takes the watch's latest state. A new gap brings the next search forward. */
  note(present: Listing): void {
    this.#present = present;
    this.#timer.noteGaps(gapsOf(present));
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

  async #searchIfDue(caller: Caller, url: string): Promise<string | undefined> {
    const { preference } = caller.agents;
    const { hasGaps } = this.#timer;
    // If the list is complete and all agents listed earlier have failed, it is enough to test whether they are back.
    if (!hasGaps && !preference.hasWorkingAgentBefore(url)) return this.#findRecoveredAgent(caller, url);
    if (preference.userOrder.length < 2 || !this.#timer.isDue) return undefined;
    const found = hasGaps ? await this.#compareAll(caller, url) : await this.#findEarlierAgent(caller, url);
    this.#timer.noteSearched();
    return found;
  }

  /** All watches and calls of a client share these trials, so an agent that is down gets few requests. */
  async #findRecoveredAgent(caller: Caller, url: string): Promise<string | undefined> {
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
    const tried = await this.#probes.openWatch(caller, url).catch(() => undefined);
    return tried !== undefined && isNoWorse(tried, this.#present);
  }

  /** Asks all agents at once, and returns the first one in the user's order that qualifies. */
  async #compareAll(caller: Caller, url: string): Promise<string | undefined> {
    const { getEndpoints, openWatch, hasNear } = this.#probes;
    const { preference } = caller.agents;
    const answers = new Map(preference.userOrder.map((it) => [it, getEndpoints(caller, it).catch(() => undefined)]));
    const presentAnswer = await answers.get(url);
    // Compare `/endpoints` responses on both sides, or two agents could each look better than the other. The watch only
    // adds which regions are current.
    const regions = this.#present.regions?.filter(isCurrent) ?? [];
    const present = presentAnswer === undefined ? this.#present : { ...presentAnswer, regions };
    for (const [other, answer] of answers) {
      const tried = other === url ? undefined : await answer;
      if (tried === undefined) continue;
      const verdict = compare(tried, present, hasNear);
      // An equally good agent is worth the move only if the user listed it earlier.
      const isWanted = verdict === "better" || (verdict === "same" && preference.before(url).includes(other));
      if (!isWanted) continue;
      // An agent may serve lookups and still reject watches.
      const firstList = await openWatch(caller, other).catch(() => undefined);
      if (firstList !== undefined) return other;
    }
    return undefined;
  }
}
