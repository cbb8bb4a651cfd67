/**
 * Defines the states of a host and their effects, such as whether its machines get traffic. Each agent computes the
 * states from its own observations and the region's replicated records. No state is stored, so a host's return takes
 * effect immediately. Drains and shutdowns are not states: they can apply in any state.
 *
 * For example, `iad-3` loses power, and goes from `up` to `silent`. After a day, it is evicted, and is `gone`. If it
 * returns, it is `catching-up` until its changes arrive, and then `up`.
 */
import { isUpFor, type MemberState } from "@patina/base";

/** What the observing agent knows about one agent of its region. */
export interface AgentSeen {
  readonly node: string;
  /** Undefined for an agent of an earlier release, which does not record its worker name. */
  readonly worker: string | undefined;
  /** The agent's gossip status: `alive`, `suspect`, `dead` or `left`. Undefined if gossip does not know the agent. */
  readonly state: MemberState | undefined;
  /** The `HOST:PORT` at which the agent gossips, or last did. */
  readonly address?: string | undefined;
  /** False once the agent was evicted. */
  readonly isEnlisted: boolean;
  /** The agent was dead when the observing agent last ran. */
  readonly wasDead?: boolean;
  /** This replica may lack changes that the agent made while it was away. */
  readonly isBehind?: boolean;
  /**
   * How long the region has waited for this agent after a restore from a backup, counted from the first host's return.
   * Set only if the restore evicted the agent, and the agent is expected back.
   */
  readonly awaitedForMs?: number | undefined;
  /** An operator is moving the host to another region, and its machines keep running meanwhile. */
  readonly isInTransfer?: boolean;
  /** The agent has since changed its worker name, and `worker` is the old name. */
  readonly isFormerName?: boolean;
  /** The region's record that the agent has left or died. Unlike `state`, it survives restarts and never expires. */
  readonly departure?: { readonly how: "left" | "dead"; readonly agoMs: number } | undefined;
  /** Set only for the observing agent, if the members ignore it because a clone is running with its node id. */
  readonly isContested?: boolean;
  /** An operator has removed the host. */
  readonly isRemoved?: boolean;
  /** The region has not recorded this agent's worker name yet. */
  readonly isUnnamed?: boolean;
  /** The agent has the same worker name as the observing agent. */
  readonly hasObserversName?: boolean;
  /** The node ids of the hosts that got the same worker name earlier. */
  readonly olderNodes?: readonly string[];
}

interface StateEffects {
  /** Whether the host's machines get traffic. With `last-resort`, they do only if the app has no healthy machine. */
  readonly traffic: "yes" | "last-resort" | "no";
  /** Whether the host's agent may write its worker's rows. Even a removed host may. */
  readonly writes: boolean;
  /**
   * Whether the host counts towards a majority, when an agent checks that it can reach at least half of its region. An
   * evicted host never does. `until-departed` means until the region has recorded the host's `departure`.
   */
  readonly votes: "yes" | "until-departed" | "no";
  /** Whether a newer host with the same worker name must wait. Hosts queue by age, so `waiting` blocks too. */
  readonly holdsName: boolean;
  /**
   * Whether the host counts as absent. Absence leads to automatic removal, and `patina status` reports an absent host
   * until it is evicted or removed.
   */
  readonly isMissed: boolean;
}

// prettier-ignore
export const HOST_STATES = {
  /** The host is reachable. */
  up:            { traffic: "yes",         writes: true,  votes: "yes",            holdsName: true,  isMissed: false },
  /** The host is reachable, but its worker name is not recorded yet, or an older host holds the name. */
  waiting:       { traffic: "yes",         writes: false, votes: "yes",            holdsName: true,  isMissed: false },
  /** The host is back after an eviction. It gets no traffic yet, because our copies of its rows may be days old. */
  "catching-up": { traffic: "no",          writes: true,  votes: "yes",            holdsName: true,  isMissed: false },
  /**
   * The host has not been heard from yet, because the observing agent has just started or the region was just restored.
   * Without this state, the first host to return would get the whole region's traffic.
   */
  awaited:       { traffic: "yes",         writes: true,  votes: "yes",            holdsName: true,  isMissed: false },
  /** The agent has just stopped cleanly, as in every restart and upgrade, or its host is moving to another region. */
  restarting:    { traffic: "yes",         writes: true,  votes: "no",             holdsName: true,  isMissed: false },
  /** Gossip does not reach the host, but the observing agent lacks a majority, and the host may be running. */
  doubted:       { traffic: "yes",         writes: true,  votes: "yes",            holdsName: false, isMissed: false },
  /** The host is unreachable. */
  silent:        { traffic: "last-resort", writes: true,  votes: "until-departed", holdsName: false, isMissed: true },
  /** The agent stopped cleanly more than a minute ago. */
  stopped:       { traffic: "no",          writes: true,  votes: "no",             holdsName: false, isMissed: true },
  /**
   * The node has changed its worker name, or was evicted: by an automatic removal, after a day's absence, by a restore,
   * or by a successor after its shutdown.
   */
  gone:          { traffic: "no",          writes: true,  votes: "no",             holdsName: false, isMissed: true },
  /** An operator has removed the host. */
  removed:       { traffic: "no",          writes: true,  votes: "no",             holdsName: false, isMissed: false },
} as const satisfies Record<string, StateEffects>;

export type HostState = keyof typeof HOST_STATES;

/** A host's provisional state, judged by contact alone. `judgeHost` may make it `waiting` or `removed`. */
export type Presence = Exclude<HostState, "waiting" | "removed">;

export interface ObservedHost {
  readonly agent: AgentSeen;
  readonly presence: Presence;
}

const GRACE_MS = {
  /** The time to return after a clean stop, which is part of every restart and upgrade. */
  left: 60_000,
  /** After its own start, an agent needs this long to hear of all others. */
  unheard: 20_000,
} as const;

/** Whether gossip can reach the agent. A suspect counts as reachable, because most suspicions are refuted. */
export function isAgentReachable({ state }: AgentSeen): boolean {
  return isUpFor("presence", state);
}

/** Returns the agent's gossip status. If gossip has none, it falls back to `departure`, and then to `wasDead`. */
export function lastKnownStateOf({ state, departure, wasDead }: AgentSeen): AgentSeen["state"] {
  if (state !== undefined) return state;
  if (departure !== undefined) return departure.how;
  return wasDead === true ? "dead" : undefined;
}

/** Returns the first of these nodes whose state lets it hold its worker name. */
export function nameHolderAmong(
  nodes: readonly string[] = [],
  presences: ReadonlyMap<string, Presence>,
): string | undefined {
  return nodes.find((node) => HOST_STATES[presences.get(node) ?? "gone"].holdsName);
}

export function countsTowardsMajority({ isEnlisted, departure }: AgentSeen, presence: Presence): boolean {
  if (!isEnlisted) return false;
  const rule = HOST_STATES[presence].votes;
  return rule === "until-departed" ? departure === undefined : rule === "yes";
}

/**
 * Tracks how long one host of this region has been unreachable, and derives its presence. Grace periods keep routine
 * events from moving traffic. For example, an agent that stops for an upgrade has a minute to return.
 *
 *   the host's agent is             presence
 *   reachable                       `up`
 *   stopped cleanly                 `restarting` for a minute, then `stopped`
 *   not heard of since our start    `awaited` for 20 s, then `silent`
 *   declared dead                   `silent`
 *   evicted from the cluster        `gone`, and after its return `catching-up` until its changes have arrived
 *
 * There are two exceptions. A stopped agent stays `restarting` while its host is moving to another region. An agent
 * that was evicted only by a restore from a backup is `awaited` for 20 s before it is `gone`.
 */
export class HostContact {
  #unreachableSinceMs: number | undefined;
  /** Set when the host is evicted for its absence, and cleared once it is back and its changes have arrived. */
  #mustCatchUp = false;

  /** Undefined while the host is reachable. */
  get unreachableSinceMs(): number | undefined {
    return this.#unreachableSinceMs;
  }

  unreachableForMs(nowMs: number): number {
    return nowMs - (this.#unreachableSinceMs ?? nowMs);
  }

  observe(agent: AgentSeen, nowMs: number): Presence {
    this.#unreachableSinceMs = isAgentReachable(agent) ? undefined : (this.#unreachableSinceMs ?? nowMs);
    const presence = presenceByContact(agent, this.unreachableForMs(nowMs));
    if (presence === "gone" && wasEvictedForAbsence(agent)) this.#mustCatchUp = true;
    const countsAsAbsent = HOST_STATES[presence].isMissed;
    if (countsAsAbsent) return presence;

    // The host would get traffic. After an eviction, its rows here may be days old, so its changes must arrive first.
    if (this.#mustCatchUp && agent.isBehind === true) return "catching-up";
    this.#mustCatchUp = false;
    return presence;
  }
}

/** Two other events also make an agent count as evicted, although it has not been away: a renaming, and a restore. */
function wasEvictedForAbsence(agent: AgentSeen): boolean {
  const wasRenamed = agent.isFormerName === true;
  const wasEvictedByRestore = agent.awaitedForMs !== undefined;
  return !wasRenamed && !wasEvictedByRestore;
}

function presenceByContact(agent: AgentSeen, unreachableForMs: number): Presence {
  if (isAgentReachable(agent)) return "up";
  const lastKnownState = lastKnownStateOf(agent);
  const isUnheard = lastKnownState === undefined;
  const isEvicted = !agent.isEnlisted;
  if (isEvicted) {
    // An evicted agent normally gets no grace period. However, a restore also evicts agents that are expected back.
    const isAwaitedAfterRestore = agent.awaitedForMs !== undefined && agent.awaitedForMs < GRACE_MS.unheard;
    return isUnheard && isAwaitedAfterRestore ? "awaited" : "gone";
  }
  if (lastKnownState === "dead") return "silent";
  if (isUnheard) return unreachableForMs < GRACE_MS.unheard ? "awaited" : "silent";

  // The agent has stopped cleanly. If its host is moving to another region, its machines keep running meanwhile.
  if (agent.isInTransfer === true) return "restarting";
  // Count from the earliest sign of its absence, so that a delayed leave message does not give a dead host another
  // minute of traffic.
  const stoppedForMs = Math.max(unreachableForMs, agent.departure?.agoMs ?? 0);
  return stoppedForMs < GRACE_MS.left ? "restarting" : "stopped";
}
