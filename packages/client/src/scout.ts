/**
 * Searches in the background for a better agent while a client's watch stays open at its present one. An agent is
 * better if the user listed it earlier and it has recovered. While the present endpoint list has gaps, such as a
 * missing region, any agent with a better list qualifies. Each watch decides for itself, because an agent may be good
 * for only some apps.
 */
import type { Caller } from "./calls.js";
import { compare, gapsOf, isCurrent, isNoWorse, type Listing } from "./gaps.js";
import { TRIAL_EVERY_MS } from "./preference.js";

/** The pause between two searches doubles up to this, since a list may be incomplete at every agent for days. */
export const SEARCH_EVERY_MAX_MS = 8000;

export interface AgentProbes {
  /** The first state of a new watch at that agent; undefined if it has no list. */
  readonly watched: (caller: Caller, url: string) => Promise<Listing | undefined>;
  /** That agent's answer at `/endpoints`, which names its gaps and its age. */
  readonly listed: (caller: Caller, url: string) => Promise<Listing>;
  /** The watch specifies `near`, so the order of regions does not depend on the agent. */
  readonly hasNear: boolean;
}

export class Scout {
  readonly #probes: AgentProbes;
  /** The watch's latest state. Until the first one arrives, any list is good enough, and normal failover finds one. */
  #present: Listing = {};
  #hasGaps = false;
  #pauseMs = TRIAL_EVERY_MS;
  /** When the next search is due, by the monotonic clock. */
  #dueMs = 0;

  constructor(probes: AgentProbes) {
    this.#probes = probes;
  }

  /** Takes the watch's latest state. A new gap brings the next search forward. */
  note(present: Listing): void {
    const previousGaps = gapsOf(this.#present);
    const hadGaps = this.#hasGaps;
    this.#present = present;
    this.#hasGaps = gapsOf(present).length > 0;
    const hasNewGap = this.#hasGaps && (!hadGaps || gapsOf(present).some((gap) => !previousGaps.includes(gap)));
    if (!hasNewGap) return;
    const soonMs = performance.now() + TRIAL_EVERY_MS;
    // Wait before searching, so that a brief gap does not move the watch.
    this.#dueMs = hadGaps ? Math.min(this.#dueMs, soonMs) : soonMs;
    this.#pauseMs = TRIAL_EVERY_MS;
  }

  /**
   * Resolves with the agent to move to, if there is one. `url` is the present agent. No request is sent until one is
   * due.
   */
  async look(caller: Caller, url: string): Promise<string | undefined> {
    const { preference } = caller.agents;
    const hasGaps = this.#hasGaps;
    // If the list is complete and all agents listed earlier have failed, it is enough to test whether they are back.
    if (!hasGaps && !preference.hasBetter(url)) return this.#tryFailed(caller, url);
    // `named` has all of the client's agents, in the user's order.
    if (preference.named.length < 2 || performance.now() < this.#dueMs) return undefined;
    const found = hasGaps ? await this.#compareAll(caller, url) : await this.#tryEarlier(caller, url);
    this.#dueMs = performance.now() + this.#pauseMs;
    this.#pauseMs = Math.min(SEARCH_EVERY_MAX_MS, 2 * this.#pauseMs);
    return found;
  }

  /** All watches and calls of a client share these trials, so an agent that is down gets few requests. */
  async #tryFailed(caller: Caller, url: string): Promise<string | undefined> {
    const recoveredUrls: string[] = [];
    await caller.agents.preference.tryBetter(url, async (earlier) => {
      const isAsGood = await this.#isAsGood(caller, earlier);
      if (isAsGood) recoveredUrls.push(earlier);
      return isAsGood;
    });
    return caller.agents.preference.named.find((it) => recoveredUrls.includes(it));
  }

  /** Returns the first agent that the user listed before `url`, and whose list is at least as good. */
  async #tryEarlier(caller: Caller, url: string): Promise<string | undefined> {
    const earlier = caller.agents.preference.before(url);
    const verdicts = await Promise.all(earlier.map(async (it) => this.#isAsGood(caller, it)));
    return earlier.find((_, at) => verdicts[at]);
  }

  async #isAsGood(caller: Caller, url: string): Promise<boolean> {
    const tried = await this.#probes.watched(caller, url).catch(() => undefined);
    return tried !== undefined && isNoWorse(tried, this.#present);
  }

  /** Asks all agents at once, and returns the first one in the user's order that qualifies. */
  async #compareAll(caller: Caller, url: string): Promise<string | undefined> {
    const { listed, watched, hasNear } = this.#probes;
    const { preference } = caller.agents;
    const answers = new Map(preference.named.map((it) => [it, listed(caller, it).catch(() => undefined)]));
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
      // An agent may serve lookups and still reject watches.
      if (isWanted && (await watched(caller, other).catch(() => undefined)) !== undefined) return other;
    }
    return undefined;
  }
}
