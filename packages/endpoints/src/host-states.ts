/**
 * The state of a host, from the region's records and one agent's view, and what each state means. Nothing here is stored, so a host that
 * returns counts again at once. A drain or a shutdown holds back a name in any state: `worker-orders.ts` has those.
 */

/** An agent of the region, as another one sees it. */
export interface AgentSeen {
  readonly node: string;
  /** Undefined for an agent of an earlier release, which does not name it. */
  readonly worker: string | undefined;
  /** Undefined if membership does not know the agent. */
  readonly state: "alive" | "suspect" | "dead" | "left" | undefined;
  /** False once the agent was evicted. */
  readonly isEnlisted: boolean;
  /** It was dead when this agent last ran. */
  readonly wasDead?: boolean;
  /** This copy may lack changes that the agent has made while it was away. */
  readonly isBehind?: boolean;
  /** A restore has dropped it, and its host is expected back: the time since the first host returned. */
  readonly awaitedForMs?: number | undefined;
  /** An operator takes its host to another region, and its machines run on meanwhile. */
  readonly isInTransfer?: boolean;
  /** The agent has given its worker another name since. */
  readonly isFormerName?: boolean;
  /** The departure that the region has recorded. It outlasts restarts, and membership's memory. */
  readonly departure?: { readonly how: "left" | "dead"; readonly agoMs: number } | undefined;
  /** By an operator. */
  readonly isRemoved?: boolean;
  /** The region has not recorded its worker's name yet. */
  readonly isUnnamed?: boolean;
  /** The nodes of older hosts with its worker's name. */
  readonly elders?: readonly string[];
}

interface Meaning {
  /** For its machines. */
  readonly traffic: "yes" | "last-resort" | "no";
  /** Its agent may write its worker's rows. */
  readonly writes: boolean;
  /** It counts in majorities, if it is enlisted. */
  readonly votes: "yes" | "until-departed" | "no";
  /** A newer host of its name has to wait. */
  readonly holdsName: boolean;
  /** Its absence counts for the automatic removal, and `status` reports it until it is evicted or removed. */
  readonly isMissed: boolean;
}

// prettier-ignore
export const HOST_STATES = {
  /** It is heard. */
  up:            { traffic: "yes",         writes: true,  votes: "yes",            holdsName: true,  isMissed: false },
  /** It is heard, but its name is not recorded yet, or an older host holds that. */
  waiting:       { traffic: "yes",         writes: false, votes: "yes",            holdsName: true,  isMissed: false },
  /** It is back after an eviction. Its rows here may be days old, and no list's age has counted them since. */
  "catching-up": { traffic: "no",          writes: true,  votes: "yes",            holdsName: true,  isMissed: false },
  /** This agent has just started, or the region was just restored. The first host to return must not get the traffic of all. */
  awaited:       { traffic: "yes",         writes: true,  votes: "yes",            holdsName: true,  isMissed: false },
  /** It has said goodbye a moment ago, as every restart and upgrade does, or it is in transfer. */
  restarting:    { traffic: "yes",         writes: true,  votes: "no",             holdsName: true,  isMissed: false },
  /** It is not heard, but this agent may be the isolated one. */
  doubted:       { traffic: "yes",         writes: true,  votes: "yes",            holdsName: false, isMissed: false },
  /** It is not heard. */
  silent:        { traffic: "last-resort", writes: true,  votes: "until-departed", holdsName: false, isMissed: true },
  /** It has said goodbye earlier. */
  stopped:       { traffic: "no",          writes: true,  votes: "no",             holdsName: false, isMissed: true },
  /** It is evicted: by the region's limit, a day's absence, a restore, or a successor after its shutdown. Or it has another name now. */
  gone:          { traffic: "no",          writes: true,  votes: "no",             holdsName: false, isMissed: true },
  /** An operator has removed it. */
  removed:       { traffic: "no",          writes: true,  votes: "no",             holdsName: false, isMissed: false },
} as const satisfies Record<string, Meaning>;

export type HostState = keyof typeof HOST_STATES;

/** What an agent's contact says, before its name and an operator's removal count. */
export type Presence = Exclude<HostState, "waiting" | "removed">;

/** What the judging agent remembers of another. */
export interface AbsenceMemory {
  /** For how long it has not been heard. So a farewell that arrives late gives a dead host no further minute. */
  readonly awayForMs: number;
  /** It was evicted while it was away, and its changes have not arrived since. */
  readonly wasEvicted: boolean;
}

const GRACE_MS = {
  /** Every restart and upgrade announces a departure. */
  left: 60_000,
  /** After its own start, an agent needs this long to hear of all others. */
  unheard: 20_000,
} as const;

/** A suspected agent is still heard: most suspicions are refuted. */
export function isHeard({ state }: AgentSeen): boolean {
  return state === "alive" || state === "suspect";
}

/** How the agent went, if it is not heard. */
export function lastWordOf({ state, departure, wasDead }: AgentSeen): AgentSeen["state"] {
  return state ?? departure?.how ?? (wasDead === true ? "dead" : undefined);
}

/** Only the whole region's view can make a silent agent `doubted`. */
export function presenceOf(agent: AgentSeen, { awayForMs, wasEvicted }: AbsenceMemory): Exclude<Presence, "doubted"> {
  const { isEnlisted, departure, awaitedForMs = Infinity } = agent;
  const last = lastWordOf(agent);
  const unlessBehind = <T>(state: T) => (wasEvicted && agent.isBehind === true ? "catching-up" : state);
  if (isHeard(agent)) return unlessBehind("up" as const);
  // Nobody expects an evicted agent back, so it gets no time.
  if (!isEnlisted)
    return last === undefined && awaitedForMs < GRACE_MS.unheard ? unlessBehind("awaited" as const) : "gone";
  if (last === "dead") return "silent";
  if (last === undefined) return awayForMs < GRACE_MS.unheard ? unlessBehind("awaited" as const) : "silent";
  const isRestarting = agent.isInTransfer === true || Math.max(awayForMs, departure?.agoMs ?? 0) < GRACE_MS.left;
  return isRestarting ? unlessBehind("restarting" as const) : "stopped";
}

/** `presences` has those of the agent and of its elders. */
export function stateOf(agent: AgentSeen, presences: ReadonlyMap<string, Presence>): HostState {
  const presence = presences.get(agent.node) ?? "gone";
  if (agent.isRemoved === true) return "removed";
  return presence === "up" && (agent.isUnnamed === true || holderAmong(agent.elders, presences)) ? "waiting" : presence;
}

/** The first of these nodes that holds its name. */
export function holderAmong(
  nodes: readonly string[] = [],
  presences: ReadonlyMap<string, Presence>,
): string | undefined {
  return nodes.find((node) => HOST_STATES[presences.get(node) ?? "gone"].holdsName);
}

export function votes({ isEnlisted, departure }: AgentSeen, presence: Presence): boolean {
  const { votes: when } = HOST_STATES[presence];
  return isEnlisted && (when === "yes" || (when === "until-departed" && departure === undefined));
}
