/**
 * Tracks the state of every host in a region from one agent's point of view, and reports which workers are down.
 * `host-states.ts` defines the states.
 *
 * An agent that can reach less than half of its region is in a minority, and may itself be isolated. It then gives
 * newly unreachable hosts the state `doubted`, in which they keep their traffic. To find out which of them are really
 * down, it uses the routers' roll call: the list of agents that have recently contacted a router.
 */
import { isUpFor } from "@patina/base";
import {
  type AgentSeen,
  holderAmong,
  HOST_STATES,
  type HostState,
  isAgentReachable,
  lastKnownStateOf,
  type Presence,
  presenceOf,
  stateOf,
  votes,
} from "./host-states.js";
import type { Exclusion } from "./out.js";
import { type Roll, ROLL_CALL } from "./roll-call.js";

export interface Absence {
  /** How the worker's agent went away, in the form that earlier releases understand. */
  readonly state: "dead" | "left";
  /** Undefined while the agent is merely unreachable. */
  readonly exclusion: Extract<Exclusion, "evicted" | "left" | "renamed"> | undefined;
  /** The region has recorded it, so the absence is not only this agent's view. */
  readonly isRecorded: boolean;
  /** The agent is unreachable, and its departure was recorded over an hour ago. */
  readonly isLongGone?: true;
}

export interface NodeAbsence extends Pick<Absence, "isRecorded"> {
  /** When this agent lost contact with the node, by its monotonic clock. */
  readonly sinceMs: number;
}

/** Workers without a running agent. */
export type WorkersDown = ReadonlyMap<string, Absence>;

/** If several absent agents have the same worker name, the one that is likeliest to return determines its absence. */
const LIKELIEST_FIRST: readonly Absence["exclusion"][] = [undefined, "left", "renamed", "evicted"];

const LONG_GONE_MS = 3_600_000;
/**
 * A host is definitely down after this long, unless this agent is in a minority. An isolated agent declares its peers
 * dead one by one, and notices within this time that it has lost most of them.
 */
const SURE_AFTER_MS = 60_000;

/** What this agent knows about another, from the last evaluation that included it. */
interface TrackedNode {
  unheardSinceMs: number | undefined;
  wasEvicted: boolean;
  state: HostState;
  absence: NodeAbsence | undefined;
}

export class WorkerHealth {
  readonly #trackedNodes = new Map<string, TrackedNode>();
  readonly #presences = new Map<string, Presence>();
  readonly #surelySilent: Set<string>;
  #minoritySinceMs: number | undefined;
  #hasRollCall = false;
  #isWaiting = false;

  /** `surelySilent` is the list that this agent saved during its last run. */
  constructor(surelySilent: readonly string[] = []) {
    this.#surelySilent = new Set(surelySilent);
  }

  /**
   * The nodes that are definitely down, although the region could not record their departure. They stay down even if
   * this agent later finds itself in a minority.
   */
  get surelySilent(): readonly string[] {
    return [...this.#surelySilent];
  }

  /** Since when this agent has been able to reach less than half of the voters. */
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
    return this.#isWaiting;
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

  /**
   * Updates the hosts' states, and returns the workers that are down. `agents` must include this agent and all others
   * on the roster. If it includes any further agent, it must include all agents with that worker name.
   */
  evaluate(
    agents: readonly AgentSeen[],
    nowMs: number,
    askRouters: () => Roll | undefined = () => undefined,
  ): WorkersDown {
    const observations = agents.map((agent) => ({ agent, presence: this.#notePresence(agent, nowMs) }));
    const { isMinority, roll, isAsking } = checkMajority(observations, askRouters);
    this.#minoritySinceMs = isMinority ? (this.#minoritySinceMs ?? nowMs) : undefined;
    this.#hasRollCall = isMinority && roll !== undefined;
    this.#isWaiting = isAsking;
    // First settle every host's presence, because one host's state can depend on that of another with its name.
    for (const it of observations) {
      const { node, departure } = it.agent;
      const isUnrecorded = it.presence === "silent" && departure === undefined;
      if (isUnrecorded && this.#isDefinitelyDown(node, roll, nowMs)) this.#surelySilent.add(node);
      else this.#surelySilent.delete(node);
      // An unreachable host may still be running if its departure is neither recorded nor certain, or if it has
      // contacted a router despite a recorded departure.
      const isUnsure = isUnrecorded ? !this.#surelySilent.has(node) : isOnlyOnRoll(it, roll);
      if (isUnsure && isMinority && !this.#staysSilent(node, roll, nowMs)) it.presence = "doubted";
      this.#isWaiting ||= isUnsure || ["awaited", "restarting", "catching-up"].includes(it.presence);
      this.#presences.set(node, it.presence);
    }
    const down = new Map<string, Absence>();
    const up = new Set<string>();
    for (const { agent, presence } of observations) {
      const absence = HOST_STATES[presence].traffic === "yes" ? undefined : absenceOf(agent, presence);
      const tracked = this.#trackedNodeOf(agent.node);
      const isMissed = absence !== undefined && HOST_STATES[presence].isMissed;
      tracked.state = stateOf(agent, this.#presences);
      tracked.absence = isMissed
        ? { sinceMs: tracked.unheardSinceMs ?? nowMs, isRecorded: absence.isRecorded }
        : undefined;
      if (agent.worker === undefined) continue;
      if (absence === undefined) up.add(agent.worker);
      else if (isLikelier(absence, down.get(agent.worker))) down.set(agent.worker, absence);
    }
    // A worker is up if any agent with its name is.
    for (const worker of up) down.delete(worker);
    return down;
  }

  /**
   * Whether an unreachable host stays down even while this agent is in a minority. A host that died an hour ago must
   * not get traffic again just because this agent becomes isolated. Only the host itself ends this state, by contacting
   * this agent or a router.
   */
  #isDefinitelyDown(node: string, roll: Roll | undefined, nowMs: number): boolean {
    if (roll?.nodes.includes(node) === true) return false;
    if (this.#surelySilent.has(node)) return true;
    if (this.#minoritySinceMs === undefined)
      return nowMs - (this.#trackedNodeOf(node).unheardSinceMs ?? nowMs) >= SURE_AFTER_MS;
    // A host that is running behind the network partition would have noticed it at about the same time, and would have
    // contacted the routers by now.
    return roll?.isWhole === true && nowMs - this.#minoritySinceMs >= ROLL_CALL.heardMs;
  }

  /**
   * When most hosts die at once, some are declared dead before this agent notices that it is in a minority. Their
   * machines stay hidden as long as no roll call lists them, and for the short time that the routers need to respond.
   */
  #staysSilent(node: string, roll: Roll | undefined, nowMs: number): boolean {
    if (this.#presences.get(node) !== "silent") return false;
    if (roll !== undefined) return !roll.nodes.includes(node);
    return nowMs - (this.#minoritySinceMs ?? nowMs) < ROLL_CALL.validMs;
  }

  #notePresence(observedAgent: AgentSeen, nowMs: number): Presence {
    const agent = this.#surelySilent.has(observedAgent.node) ? { ...observedAgent, wasDead: true } : observedAgent;
    const tracked = this.#trackedNodeOf(agent.node);
    tracked.unheardSinceMs = isAgentReachable(agent) ? undefined : (tracked.unheardSinceMs ?? nowMs);
    const presence = presenceOf(agent, {
      awayForMs: nowMs - (tracked.unheardSinceMs ?? nowMs),
      wasEvicted: tracked.wasEvicted,
    });
    // Remember an eviction until the host is back and has caught up. A change of name or a restore also makes a host
    // `gone`, but does not count as such an eviction.
    if (presence === "gone") tracked.wasEvicted ||= agent.isFormerName !== true && agent.awaitedForMs === undefined;
    else if (!HOST_STATES[presence].isMissed) tracked.wasEvicted = presence === "catching-up";
    return presence;
  }

  #trackedNodeOf(node: string): TrackedNode {
    const tracked = this.#trackedNodes.get(node) ?? {
      unheardSinceMs: undefined,
      wasEvicted: false,
      state: "awaited",
      absence: undefined,
    };
    this.#trackedNodes.set(node, tracked);
    return tracked;
  }
}

interface Observation {
  readonly agent: AgentSeen;
  readonly presence: Presence;
}

/**
 * Determines whether this agent is in a minority. A firewall may block gossip one host at a time, so that a shrinking
 * majority records each departure. The routers are therefore asked as soon as most hosts are unreachable, whether or
 * not their departures are recorded, and a host on their roll counts again.
 */
function checkMajority(observations: readonly Observation[], askRouters: () => Roll | undefined) {
  const voters = observations.filter(({ agent, presence }) => votes(agent, presence));
  const departed = observations.filter(({ agent, presence }) => presence === "silent" && !votes(agent, presence));
  // Suspects count as absent here, because an isolated agent suspects all its peers before it declares the first one
  // dead.
  const respondingCount = voters.filter(({ agent }) => isUpFor("work", agent.state)).length;
  const isAsking = respondingCount * 2 < voters.length + departed.length;
  const roll = isAsking ? askRouters() : undefined;
  const isMinority = respondingCount * 2 < voters.length + departed.filter((it) => isOnlyOnRoll(it, roll)).length;
  return { isAsking, roll, isMinority };
}

/** Whether the host is unreachable from this agent, but has contacted a router. */
function isOnlyOnRoll({ agent, presence }: Observation, roll: Roll | undefined): boolean {
  return presence === "silent" && roll?.nodes.includes(agent.node) === true;
}

function absenceOf(agent: AgentSeen, presence: Presence): Absence {
  // Until its changes have arrived, a returning host is still reported as evicted.
  if (presence === "catching-up") return { state: "dead", exclusion: "evicted", isRecorded: true };
  const state = lastKnownStateOf(agent) === "left" ? "left" : "dead";
  if (presence === "gone")
    return { state, exclusion: agent.isFormerName === true ? "renamed" : "evicted", isRecorded: true };
  if (presence === "stopped") return { state, exclusion: "left", isRecorded: true };
  const isLongGone = (agent.departure?.agoMs ?? 0) > LONG_GONE_MS;
  return { state, exclusion: undefined, isRecorded: agent.departure !== undefined, ...(isLongGone && { isLongGone }) };
}

/** Whether the agent with the absence `one` is likelier to return than the one with `other`. */
function isLikelier(one: Absence, other: Absence | undefined): boolean {
  if (other === undefined) return true;
  if (one.exclusion === other.exclusion)
    return !one.isRecorded || (other.isLongGone === true && one.isLongGone !== true);
  return LIKELIEST_FIRST.indexOf(one.exclusion) < LIKELIEST_FIRST.indexOf(other.exclusion);
}
