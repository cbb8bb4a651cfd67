/** Decides what an agent waits for after it has started with the restored data, and when it accepts writes again. */
import { isOverdue, type Place, type Sighting, type Sightings, stands, TURN_LIMITS } from "./line.ts";

/** What a switched agent can be waiting for, and for how long. Each entry applies once the earlier ones do not. */
const PATIENCE_MS = {
  /** An agent has yet to join the new generation. Each agent has its own limit. */
  agents: Infinity,
  /** The holder of a lease has yet to renew it. */
  leases: TURN_LIMITS.leasesMs,
  /** The cluster has writers that repair their rows after a restore. */
  rows: TURN_LIMITS.rewriteMs,
  nothing: 0,
} as const;

export type Outstanding = keyof typeof PATIENCE_MS;

export interface Settling {
  readonly startedMs: number;
  /** The peers that ran at the commit, and with which this agent has not caught up. */
  readonly unjoined: readonly string[];
  /** Those of `unjoined` that it is still waiting for. */
  readonly awaited: readonly string[];
  /** Those of `unjoined` that count as dead. */
  readonly lost: readonly string[];
  /** Since when it has had nobody left to wait for in its own line, and among all the agents that it polls. */
  readonly lineDoneMs: number | undefined;
  readonly polledDoneMs: number | undefined;
  readonly outstanding: Outstanding;
  readonly outstandingSinceMs: number;
  /** The others have finished without this agent, which therefore catches up as after any start. */
  readonly isLate: boolean;
  /** Whether it may open its listeners. Until then, clients use the other agents, as they did during its restart. */
  readonly mayServe: boolean;
  readonly acceptsWrites: boolean;
  readonly isFinished: boolean;
}

export interface SettlingFacts {
  readonly nowMs: number;
  readonly place: Place;
  readonly peers: Sightings;
  readonly caughtUp: ReadonlySet<string>;
  /** The result of `canCombine`. */
  readonly isCombining: boolean;
  /** False until the agent's listeners are open. Writers cannot reconnect before then. */
  readonly isServing: boolean;
  /** What the writers have yet to do, once the agents are back. */
  readonly writers: (lost: readonly string[]) => Exclude<Outstanding, "agents">;
}

/**
 * Whether a restore lets the switched agents accept writes while the last one is still restarting. Each agent must poll
 * all others, and the old lists must be right about the rows that the missing agent will bring. Those rows are known by
 * their worker, which a Kubernetes lease does not have.
 */
export function canCombine(restore: { agents: number; keepLeased: boolean; hasKubernetesLease: boolean }): boolean {
  return restore.keepLeased && restore.agents <= TURN_LIMITS.lineLength && !restore.hasKubernetesLease;
}

export function beginSettling(peers: readonly string[], nowMs: number): Settling {
  return {
    startedMs: nowMs,
    unjoined: peers,
    awaited: peers,
    lost: [],
    lineDoneMs: undefined,
    polledDoneMs: undefined,
    outstanding: "agents",
    outstandingSinceMs: nowMs,
    isLate: false,
    mayServe: false,
    acceptsWrites: false,
    isFinished: false,
  };
}

export function advanceSettling(before: Settling, facts: SettlingFacts): Settling {
  const { nowMs, peers, caughtUp, isServing } = facts;
  const isLate = before.isLate || before.unjoined.some((node) => peers[node]?.first === "settled");
  const unjoined = before.unjoined.filter((node) => !caughtUp.has(node));
  const agents = judgeAgents(unjoined, before, facts);
  const awaited = isLate ? [] : agents.awaited;
  const mayServe = before.mayServe || nowMs - before.startedMs >= TURN_LIMITS.catchUpMs || !mayLackWrites(facts);
  const isOverLimit = nowMs - before.startedMs >= TURN_LIMITS.settleMs;
  const outstanding = awaited.length > 0 ? "agents" : facts.writers(agents.lost);
  const outstandingSinceMs = outstanding === before.outstanding && isServing ? before.outstandingSinceMs : nowMs;
  return {
    ...agents,
    startedMs: before.startedMs,
    unjoined,
    awaited,
    outstanding,
    outstandingSinceMs,
    isLate,
    mayServe,
    acceptsWrites: before.acceptsWrites || isOverLimit || awaited.length === 0 || areOldListsGone(awaited, facts),
    isFinished: isOverLimit || (mayServe && nowMs - outstandingSinceMs >= PATIENCE_MS[outstanding]),
  };
}

/**
 * Peers that combine their lists may have accepted a whole deploy during this agent's restart, and they lend nothing
 * while they settle.
 */
function mayLackWrites({ isCombining, place, peers, caughtUp }: SettlingFacts): boolean {
  if (!isCombining) return false;
  const sightings = place.polled.map((node) => peers[node]);
  // A peer in line holds the writes up, unless it has lined up again after the others went on without it.
  const hasSettledPeer = sightings.some((it) => it?.progress === "settled");
  if (!hasSettledPeer && sightings.some((it) => stands(it, "in-line"))) return false;
  const mayBeBack = (peer: Sighting | undefined): boolean =>
    peer === undefined || peer.isFromLastProcess === true || stands(peer, "back");
  return place.polled.some((node) => !caughtUp.has(node) && mayBeBack(peers[node]));
}

function judgeAgents(
  unjoined: readonly string[],
  before: Settling,
  { nowMs, place, peers }: SettlingFacts,
): Pick<Settling, "awaited" | "lost" | "lineDoneMs" | "polledDoneMs"> {
  const polled = unjoined.filter((node) => place.polled.includes(node));
  const awaited = polled.filter((node) => isAwaited(peers[node], nowMs));
  const lost = polled.filter((node) => stands(peers[node], "out-of-line") || isOverdue(peers[node], nowMs));
  const lineDoneMs = awaited.some((node) => place.line.includes(node)) ? undefined : (before.lineDoneMs ?? nowMs);
  const polledDoneMs = awaited.length > 0 ? undefined : (before.polledDoneMs ?? nowMs);

  // The agents that this one does not poll get one turn in all. Once the last agent of the next line is back, it has
  // already waited for that line, so that time is not added.
  for (const node of unjoined.filter((it) => !place.polled.includes(it))) {
    const sinceMs = polledDoneMs !== undefined && place.nextLine.includes(node) ? lineDoneMs : polledDoneMs;
    (nowMs - (sinceMs ?? nowMs) >= TURN_LIMITS.turnMs ? lost : awaited).push(node);
  }
  return { awaited, lost, lineDoneMs, polledDoneMs };
}

/** A peer that is back gets as long to join as a missing one gets to return, because its gossip may be blocked. */
function isAwaited(peer: Sighting | undefined, nowMs: number): boolean {
  if (peer === undefined || stands(peer, "in-line")) return true;
  return !stands(peer, "out-of-line") && nowMs - peer.sinceMs < TURN_LIMITS.turnMs;
}

/** Writes are refused so that no agent lists machines that a deploy has stopped. An agent that has exited lists none. */
function areOldListsGone(awaited: readonly string[], { isCombining, place, peers }: SettlingFacts): boolean {
  if (!isCombining || !awaited.every((node) => peers[node]?.progress === "exited")) return false;
  // A peer that cannot combine the lists would keep the old ones until the awaited agents are back. So would one that
  // has left the line, because the switched agents may be too few to lend to it.
  const mayKeepOldLists = (peer: Sighting | undefined): boolean =>
    peer === undefined || peer.progress === "switched" || stands(peer, "out-of-line");
  return !place.line.some((node) => mayKeepOldLists(peers[node]));
}
