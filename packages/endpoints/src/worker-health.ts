/**
 * Tracks the state of every host in a region from one agent's point of view, and reports which workers are down.
 * Each host runs one agent, with a unique node id and a worker name such as `iad-3`, which a replacement may reuse.
 */
import { HostPresences } from "./host-presences.js";
import {
  type AgentSeen,
  nameHolderAmong,
  HOST_STATES,
  type HostState,
  type ObservedHost,
  stateOf,
} from "./host-states.js";
import type { Roll } from "./roll-call.js";
import { type Absence, findDownWorkers, isAbsenceRecorded, type WorkersDown } from "./worker-absence.js";

export interface NodeAbsence extends Pick<Absence, "isRecorded"> {
  /** When this agent lost contact with the node, by its monotonic clock. */
  readonly sinceMs: number;
}

export class WorkerHealth {
  /** Each host's "presence": its state judged by contact alone, such as `up` or `silent` (unreachable). */
  readonly #presences: HostPresences;
  /** Each host's final state. It equals the presence, unless the host is `removed` or `waiting` for its worker name. */
  readonly #states = new Map<string, HostState>();
  readonly #absences = new Map<string, NodeAbsence | undefined>();

  /** `downInLastRun` is the list that this agent saved from `definitelyDownNodes` before its restart. */
  constructor(downInLastRun: readonly string[] = []) {
    this.#presences = new HostPresences(downInLastRun);
  }

  /**
   * Updates the hosts' states, and returns the workers that are down. `agents` must include this agent and all others
   * that have not been evicted. If it includes an evicted agent, it must include all agents with that worker name.
   *
   * If most hosts are unreachable, this agent may itself be isolated. It then calls `askRouters` for a "roll call", in
   * which the global index servers list the agents that have recently contacted them.
   */
  evaluate(
    agents: readonly AgentSeen[],
    nowMs: number,
    askRouters: () => Roll | undefined = () => undefined,
  ): WorkersDown {
    // Give each new node a provisional state first, because `askRouters` may throw, or may call `this.stateOf`.
    for (const { node } of agents) if (!this.#states.has(node)) this.#states.set(node, "awaited");
    // Compute all presences before any final state. A replacement for `iad-3` is `waiting` while the old `iad-3` is
    // `up`, so one host's state can depend on another host's presence.
    const hosts = this.#presences.update(agents, nowMs, askRouters);
    for (const host of hosts) {
      const { agent } = host;
      this.#states.set(agent.node, stateOf(agent, this.#presences.byNode));
      this.#absences.set(agent.node, this.#currentAbsence(host, nowMs));
    }
    return findDownWorkers(hosts);
  }

  #currentAbsence(host: ObservedHost, nowMs: number): NodeAbsence | undefined {
    const countsAsAbsent = HOST_STATES[host.presence].isMissed;
    if (!countsAsAbsent) return undefined;
    const sinceMs = this.#presences.contactWith(host.agent.node).unreachableSinceMs ?? nowMs;
    return { sinceMs, isRecorded: isAbsenceRecorded(host) };
  }

  /** The agent saves this list for its next run. */
  get definitelyDownNodes(): readonly string[] {
    return this.#presences.definitelyDown.list();
  }

  /** When this agent lost contact with most of its region. Undefined while it reaches at least half. */
  get minoritySinceMs(): number | undefined {
    return this.#presences.isolation.minoritySinceMs;
  }

  /** Whether this agent is in such a minority, and a router is telling it which other agents are still running. */
  get hasRollCall(): boolean {
    return this.minoritySinceMs !== undefined && this.#presences.isolation.roll !== undefined;
  }

  /**
   * Whether the result may change with time alone, because a host is in a grace period or the routers are being asked.
   */
  get mayChangeWithTime(): boolean {
    return this.#presences.mayChangeWithTime;
  }

  /** Returns the node's state, or undefined if the node has never been evaluated. */
  stateOf(node: string): HostState | undefined {
    return this.#states.get(node);
  }

  /** Returns the first of these nodes whose state lets it hold its worker name. */
  nameHolderAmong(nodes: readonly string[]): string | undefined {
    return nameHolderAmong(nodes, this.#presences.byNode);
  }

  /** Returns the node's absence, or undefined unless its presence is `silent`, `stopped` or `gone`. */
  absenceOf(node: string): NodeAbsence | undefined {
    return this.#absences.get(node);
  }
}
