/**
 * Tracks the state of every host in a region from one agent's point of view, and reports which workers are down.
 *
 * If one of 10 hosts becomes unreachable, it is `silent`, and its machines lose their traffic. If 7 do, this agent is
 * in a "minority", and may itself be isolated. It then asks the routers (the global index servers) for their "roll",
 * the list of agents that have recently contacted them. An unreachable host that may still be running becomes `doubted`
 * instead of `silent`, and keeps its traffic.
 */
import { HostContact } from "./host-contact.js";
import {
  type AgentSeen,
  holderAmong,
  HOST_STATES,
  type HostState,
  type ObservedHost,
  type Presence,
  stateOf,
} from "./host-states.js";
import { checkMajority, isOnlyOnRoll } from "./minority.js";
import { type Roll, ROLL_CALL } from "./roll-call.js";
import { type Absence, findDownWorkers, isAbsenceRecorded, type WorkersDown } from "./worker-absence.js";

export interface NodeAbsence extends Pick<Absence, "isRecorded"> {
  /** When this agent lost contact with the node, by its monotonic clock. */
  readonly sinceMs: number;
}

/**
 * A host is definitely down after this long, unless this agent is in a minority. An isolated agent declares its peers
 * dead one by one, and notices within this time that it has lost most of them.
 */
const SURE_AFTER_MS = 60_000;

const { heardMs: TIME_TO_JOIN_ROLL_MS, validMs: WAIT_FOR_ROUTERS_MS } = ROLL_CALL;

const TRANSIENT_PRESENCES: readonly Presence[] = ["awaited", "restarting", "catching-up"];

/** What this agent knows about another, from the last evaluation that included it. */
interface TrackedNode {
  readonly contact: HostContact;
  state: HostState;
  absence: NodeAbsence | undefined;
}

export class WorkerHealth {
  readonly #trackedNodes = new Map<string, TrackedNode>();
  /** Each host's state by contact alone, before name conflicts and an operator's removal are considered. */
  readonly #presences = new Map<string, Presence>();
  /** The nodes that are definitely down, although the region's database has no record (`departure`) that says so. */
  readonly #surelySilent: Set<string>;
  #minoritySinceMs: number | undefined;
  #hasRollCall = false;
  #mayChangeWithTime = false;

  /** `surelySilent` is the list that this agent saved during its last run. */
  constructor(surelySilent: readonly string[] = []) {
    this.#surelySilent = new Set(surelySilent);
  }

  /**
   * Updates the hosts' states, and returns the workers that are down. `agents` must include this agent and all others
   * that have not been evicted. If it includes an evicted agent, it must include all agents with that worker name.
   */
  evaluate(
    agents: readonly AgentSeen[],
    nowMs: number,
    askRouters: () => Roll | undefined = () => undefined,
  ): WorkersDown {
    const hosts = agents.map((agent) => this.#observe(agent, nowMs));

    const { isMinority, roll, isAskingRouters } = checkMajority(hosts, askRouters);
    this.#minoritySinceMs = isMinority ? (this.#minoritySinceMs ?? nowMs) : undefined;
    this.#hasRollCall = isMinority && roll !== undefined;
    this.#mayChangeWithTime = isAskingRouters;

    // First decide each host's presence, which depends on contact alone.
    for (const host of hosts) {
      this.#rememberIfDefinitelyDown(host, roll, nowMs);
      this.#settlePresence(host, roll, nowMs);
    }
    // Then derive its final state, which also depends on the presence of other hosts with the same worker name.
    for (const host of hosts) this.#recordState(host, nowMs);
    return findDownWorkers(hosts);
  }

  /** The nodes that are definitely down. The agent saves this list for its next run. */
  get surelySilent(): readonly string[] {
    return [...this.#surelySilent];
  }

  /** Since when this agent has been able to reach less than half of its region. */
  get minoritySinceMs(): number | undefined {
    return this.#minoritySinceMs;
  }

  /** This agent is in a minority, and a router is telling it which other agents are still running. */
  get hasRollCall(): boolean {
    return this.#hasRollCall;
  }

  /**
   * Whether the result may change with time alone, because a host is in a grace period or the routers are being asked.
   */
  get isWaiting(): boolean {
    return this.#mayChangeWithTime;
  }

  /** Undefined for a node that has never been evaluated. */
  stateOf(node: string): HostState | undefined {
    return this.#trackedNodes.get(node)?.state;
  }

  /** Returns the first of these nodes whose state lets it hold its worker name. */
  holderAmong(nodes: readonly string[]): string | undefined {
    return holderAmong(nodes, this.#presences);
  }

  /** Undefined unless the node's state counts as absent. */
  absenceOf(node: string): NodeAbsence | undefined {
    return this.#trackedNodes.get(node)?.absence;
  }

  #observe(agent: AgentSeen, nowMs: number): ObservedHost {
    // After this agent restarts, a host that was definitely down must not get the grace period for unheard hosts.
    const facts = this.#surelySilent.has(agent.node) ? { ...agent, wasDead: true } : agent;
    return { agent, presence: this.#ensureTracked(agent.node).contact.observe(facts, nowMs) };
  }

  get #isInMinority(): boolean {
    return this.#minoritySinceMs !== undefined;
  }

  /** Remembers a host that is definitely down, until it returns or the region's database records its departure. */
  #rememberIfDefinitelyDown({ agent, presence }: ObservedHost, roll: Roll | undefined, nowMs: number): void {
    const { node, departure } = agent;
    const isSilentWithoutRecord = presence === "silent" && departure === undefined;
    if (isSilentWithoutRecord && this.#isDefinitelyDown(node, roll, nowMs)) this.#surelySilent.add(node);
    else this.#surelySilent.delete(node);
  }

  /**
   * A host that died an hour ago must not get traffic again just because this agent becomes isolated. It therefore
   * stays definitely down until it contacts this agent or a router.
   */
  #isDefinitelyDown(node: string, roll: Roll | undefined, nowMs: number): boolean {
    if (roll?.nodes.includes(node) === true) return false;
    if (this.#surelySilent.has(node)) return true;
    if (this.#minoritySinceMs === undefined)
      return this.#ensureTracked(node).contact.unreachableForMs(nowMs) >= SURE_AFTER_MS;
    // A host that is running behind the network partition would have noticed it at about the same time, and would have
    // contacted the routers by now. A roll is whole once its router has had time to hear from every such host.
    return roll?.isWhole === true && nowMs - this.#minoritySinceMs >= TIME_TO_JOIN_ROLL_MS;
  }

  /** Changes `host.presence` to `doubted` if this agent's own isolation may explain the silence, and stores it. */
  #settlePresence(host: ObservedHost, roll: Roll | undefined, nowMs: number): void {
    const { node } = host.agent;
    const mayBeRunning = host.presence === "silent" && this.#mayBeRunning(host, roll);
    const isInGracePeriod = TRANSIENT_PRESENCES.includes(host.presence);
    if (mayBeRunning || isInGracePeriod) this.#mayChangeWithTime = true;

    const isDoubted = mayBeRunning && this.#isInMinority && !this.#staysSilentInMinority(node, roll, nowMs);
    if (isDoubted) host.presence = "doubted";
    this.#presences.set(node, host.presence);
  }

  #mayBeRunning(host: ObservedHost, roll: Roll | undefined): boolean {
    // A departure that the region has recorded is believed, unless the host is contacting a router.
    if (host.agent.departure !== undefined) return isOnlyOnRoll(host, roll);
    return !this.#surelySilent.has(host.agent.node);
  }

  /**
   * When most hosts die at once, some are declared dead before this agent notices that it is in a minority. Their
   * machines stay hidden as long as no roll call lists them, and for the short time that the routers need to respond.
   */
  #staysSilentInMinority(node: string, roll: Roll | undefined, nowMs: number): boolean {
    const previousPresence = this.#presences.get(node);
    if (previousPresence !== "silent") return false;
    if (roll !== undefined) return !roll.nodes.includes(node);
    return nowMs - (this.#minoritySinceMs ?? nowMs) < WAIT_FOR_ROUTERS_MS;
  }

  #recordState(host: ObservedHost, nowMs: number): void {
    const tracked = this.#ensureTracked(host.agent.node);
    tracked.state = stateOf(host.agent, this.#presences);
    tracked.absence = HOST_STATES[host.presence].isMissed
      ? { sinceMs: tracked.contact.unreachableSinceMs ?? nowMs, isRecorded: isAbsenceRecorded(host) }
      : undefined;
  }

  #ensureTracked(node: string): TrackedNode {
    const tracked = this.#trackedNodes.get(node) ?? {
      contact: new HostContact(),
      state: "awaited",
      absence: undefined,
    };
    this.#trackedNodes.set(node, tracked);
    return tracked;
  }
}
