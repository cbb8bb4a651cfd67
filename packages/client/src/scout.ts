/**
 * Searches in the background for a better agent while a client's watch stays open at its present one. Each watch has
 * its own scout, because an agent may have good endpoint lists for only some apps.
 */
import type { AgentProbes } from "./agent-probes.js";
import { type AgentSearch, findBetterAgent } from "./better-agent.js";
import type { Caller } from "./calls.js";
import { findPreferredAgent, findRecoveredAgent } from "./failback.js";
import { gapsOf, type Listing } from "./gaps.js";
import { TRIAL_EVERY_MS } from "./preference.js";
import { SearchTimer } from "./search-timer.js";

/** How often the scout checks whether a search is due. */
const CHECK_EVERY_MS = TRIAL_EVERY_MS / 4;

export class Scout {
  readonly #probes: AgentProbes;
  /** The watch's latest state. Until the first one arrives, any list is good enough, and normal failover finds one. */
  #watchedList: Listing = {};
  /** Remembers the gaps in the watch's list, such as a missing region, and decides from them when to search. */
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
    const search = { caller, probes: this.#probes, urlInUse: url, watchedList: () => this.#watchedList };
    const isAborted = (): boolean => caller.signal?.aborted === true;
    while (!isAborted()) {
      // The timer must not keep the process alive if the user abandons the watch. Browsers have no `unref`.
      await new Promise((resolve) => (setTimeout(resolve, CHECK_EVERY_MS) as { unref?: () => void }).unref?.());
      if (isAborted()) return;
      const betterUrl = await this.#searchIfDue(search).catch(() => undefined);
      if (betterUrl !== undefined && !isAborted()) moveTo(betterUrl);
    }
  }

  async #searchIfDue(search: AgentSearch): Promise<string | undefined> {
    const { preference } = search.caller.agents;
    // If the list has gaps, any other agent may have a better one.
    if (this.#timer.hasGaps) return this.#runOnOwnSchedule(findBetterAgent, search);
    // The list is fine, so the only reason to move is to return to an agent that the user listed earlier.
    if (preference.hasWorkingAgentBefore(search.urlInUse)) return this.#runOnOwnSchedule(findPreferredAgent, search);
    // All earlier agents have failed. The whole client shares one retry schedule for them, so they get few requests.
    return findRecoveredAgent(search);
  }

  async #runOnOwnSchedule(find: typeof findBetterAgent, search: AgentSearch): Promise<string | undefined> {
    const isOnlyAgent = search.caller.agents.preference.userOrder.length < 2;
    if (isOnlyAgent || !this.#timer.isDue) return undefined;
    const foundUrl = await find(search);
    this.#timer.noteSearched();
    return foundUrl;
  }
}
