/**
 * Searches in the background for a better agent, while a client's watch stays connected to the agent in use. Each watch
 * has its own scout, because an agent may have good endpoint lists for only some apps.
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
  /** The watch's latest endpoint list. It is `{}` until the first list arrives. */
  #watchedList: Listing = {};
  /** This scout's own search schedule. It depends on the list's gaps, such as a missing region, and so tracks them. */
  readonly #timer = new SearchTimer();
  readonly #lastSlowMs = new Map<string, number>();

  constructor(probes: AgentProbes) {
    this.#probes = probes;
  }

  /** Records the watch's latest list. A new gap brings the next search forward. */
  note(present: Listing): void {
    this.#watchedList = present;
    this.#timer.noteGaps(gapsOf(present));
  }

  /**
   * Runs for as long as the watch is connected to `url`, and calls `moveTo` if it finds a better agent. `caller` has
   * the client's list of agents, its timeouts and its abort signal.
   */
  async searchUntilAborted(caller: Caller, url: string, moveTo: (betterUrl: string) => void): Promise<void> {
    const search = {
      caller,
      probes: this.#probes,
      urlInUse: url,
      watchedList: () => this.#watchedList,
      lastSlowMs: this.#lastSlowMs,
    };
    const isAborted = (): boolean => caller.signal?.aborted === true;
    while (!isAborted()) {
      // The timer must not keep the process alive if the user abandons the watch. Browsers have no `unref`.
      await new Promise((resolve) => (setTimeout(resolve, CHECK_EVERY_MS) as { unref?: () => void }).unref?.());
      if (isAborted()) return;
      const betterUrl = await this.#searchIfDue(search).catch(() => undefined);
      if (betterUrl !== undefined && !isAborted()) moveTo(betterUrl);
    }
  }

  /** Runs whichever of three searches fits the situation, and returns the URL of the agent to move to, if any. */
  async #searchIfDue(search: AgentSearch): Promise<string | undefined> {
    const { preference } = search.caller.agents;
    // 1. The list has gaps, so look for any agent with a better list.
    if (this.#timer.hasGaps) return this.#runOnOwnSchedule(findBetterAgent, search);
    // 2. The list is fine, but the user prefers another agent, which is believed to work. Try to return to that agent.
    if (preference.hasWorkingAgentBefore(search.urlInUse)) return this.#runOnOwnSchedule(findPreferredAgent, search);
    // 3. All preferred agents have failed, so check whether any has recovered. This search follows a schedule that the
    //    whole client shares, so that many watches do not flood a failed agent.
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
