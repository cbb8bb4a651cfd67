/**
 * Decides when to record in the replicated member table that another member has gone away. Suppose that a host crashes
 * in a cluster of five:
 *
 * 1. It is _absent_ as soon as it is suspected. Within seconds, its _departure_ is recorded, and it no longer counts
 *    towards majorities.
 * 2. It is _down_ once it no longer counts as live. After a day of that, it is _evicted_, and the cluster stops keeping
 *    records of deleted rows for it.
 *
 * There is no leader, so every member runs this code. A member may itself be the one that is cut off, so it records a
 * death or an eviction only if it has heard from a majority.
 */
import { hlcToMs, type NodeId, type Now, originNode, type RowWrite, safeWallMsOf } from "@patina/base";
import type { MemberState } from "@patina/membership";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort, Departure } from "../ports.ts";

/** How many sync intervals a member gets to record a missing node, before the member with the next id may do so. */
const ROUNDS_PER_TURN = 2;

/** What this member sees of the others. */
export interface MembersSeen {
  /** The live members, each with the monotonic time at which it was last heard from. All other members are down. */
  readonly heardOf: ReadonlyMap<NodeId, number>;
  /** Whether a node that this member sees as down is out of the other members' reach too. */
  readonly isConfirmedDown: (node: NodeId) => boolean;
  /** Whether a live member is suspected, either by the failure detector or because its connections have closed. */
  readonly isSuspectOrDisconnected: (node: NodeId) => boolean;
  readonly stateOf: (node: NodeId) => MemberState | undefined;
  /** Members that have run since their departure was recorded. They count in majorities again. */
  readonly returned?: readonly NodeId[];
  /** Whether this member's replica may be missing changes, for example because of a network partition. */
  readonly isStale?: boolean;
}

/** The member table, compared with the live members. */
interface Attendance {
  readonly self: NodeId;
  /** The members that count towards a majority. */
  readonly voters: readonly NodeId[];
  readonly isSmallCluster: boolean;
  readonly down: ReadonlySet<NodeId>;
  /** The members that are down, plus, in a small cluster only, those that are suspected or disconnected. */
  readonly downOrSuspected: ReadonlySet<NodeId>;
  /** How many responding members have a lower id than this one, and so get their turn to write a record first. */
  readonly lowerIdCount: number;
}

/** The facts that one call of `collectDueWrites` uses for every absent node. */
interface Round {
  readonly seen: MembersSeen;
  readonly now: Now;
  readonly attendance: Attendance;
  /** False just after startup, when this member may not yet have heard from every live node. */
  readonly hasMetAllMembers: boolean;
}

export class Eviction {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #absentSince = new Map<NodeId, number>();
  /** The nodes whose departure has been recorded during their current absence, even if the record is gone now. */
  readonly #recorded = new Set<NodeId>();
  readonly #downSince = new Map<NodeId, number>();
  /**
   * How long each node had been down when this agent last stopped. A node that was down for 20 hours continues from 20
   * hours, because agents that restart every day would otherwise never evict anyone.
   */
  readonly #downAtLastStopMs: Map<NodeId, number>;
  /** When `collectDueWrites` was first called, on the monotonic clock. */
  #begunMs: number | undefined;

  constructor(database: DatabasePort, config: AgentConfig, downAtLastStopMs: ReadonlyMap<NodeId, number> = new Map()) {
    this.#database = database;
    this.#config = config;
    this.#downAtLastStopMs = new Map(downAtLastStopMs);
  }

  /** Returns the departures and evictions that this member should write now. It is called about once a second. */
  collectDueWrites(seen: MembersSeen, now: Now): RowWrite[] {
    const attendance = takeAttendance(this.#database, this.#config, seen);
    this.#updateDown(attendance.down, seen.heardOf.keys(), now);
    this.#updateAbsent(attendance.downOrSuspected, now);
    this.#begunMs ??= now.monotonicMs;
    const uptimeMs = now.monotonicMs - this.#begunMs;
    const round = { seen, now, attendance, hasMetAllMembers: uptimeMs >= this.#timeToMeetAllMembersMs };
    return [...this.#absentSince].flatMap(([node, sinceMs]) => this.#dueRecord(node, sinceMs, round) ?? []);
  }

  /** Remembers which absences have a record, so that none is recorded twice. Call it after committing the writes. */
  noteWritten(): void {
    for (const node of this.#absentSince.keys())
      if (this.#database.members.departure(node) !== undefined) this.#recorded.add(node);
  }

  /** Starts timing the nodes that have gone down, and forgets the nodes that no longer are down. */
  #updateDown(down: ReadonlySet<NodeId>, live: Iterable<NodeId>, { monotonicMs }: Now): void {
    // `live` covers a node that was down at this agent's last stop and is back, so that its saved downtime is cleared.
    for (const node of [...live, ...this.#downSince.keys()]) {
      if (down.has(node)) continue;
      this.#downSince.delete(node);
      this.#downAtLastStopMs.delete(node);
    }
    for (const node of down) {
      if (this.#downSince.has(node)) continue;
      const carriedOverMs = this.#downAtLastStopMs.get(node) ?? 0;
      this.#downSince.set(node, monotonicMs - carriedOverMs);
    }
  }

  #updateAbsent(absent: ReadonlySet<NodeId>, { monotonicMs }: Now): void {
    for (const node of this.#absentSince.keys()) {
      if (absent.has(node)) continue;
      this.#absentSince.delete(node);
      this.#recorded.delete(node);
    }
    for (const node of absent) if (!this.#absentSince.has(node)) this.#absentSince.set(node, monotonicMs);
  }

  /** Returns how long this member has seen the node as down. Undefined if it is up, or is not in the member table. */
  goneForMs(node: NodeId, { monotonicMs }: Now): number | undefined {
    const sinceMs = this.#downSince.get(node);
    return sinceMs === undefined ? this.#downAtLastStopMs.get(node) : monotonicMs - sinceMs;
  }

  /** Returns the eviction or departure that this member should write for one absent node, if any. */
  #dueRecord(node: NodeId, absentSinceMs: number, round: Round): RowWrite | undefined {
    const { seen, now, attendance } = round;
    if (!isOurTurn(attendance, now.monotonicMs - absentSinceMs, this.#config)) return undefined;
    const mayBeDownOnlyFromHere = !seen.heardOf.has(node) && !seen.isConfirmedDown(node);
    if (mayBeDownOnlyFromHere) return undefined;

    const { members } = this.#database;
    // A suspect may keep sending frames. If those counted, two suspects would each supply the majority against the
    // other, and a member that is cut off a moment later would regard itself as the whole cluster.
    const silentSinceMs = Math.max(absentSinceMs, seen.heardOf.get(node) ?? -Infinity);
    const hasMajority = hasHeardMajoritySince(silentSinceMs, attendance, seen);
    const hasLowestId = attendance.lowerIdCount === 0;
    if (hasLowestId && hasMajority && this.#isEvictionDue(node, round)) return members.eviction(node);

    const departure = this.#dueDeparture(node, hasMajority, round);
    return departure === undefined ? undefined : members.departing(node, departure);
  }

  #isEvictionDue(node: NodeId, { hasMetAllMembers, now }: Round): boolean {
    const downtimeMs = this.goneForMs(node, now);
    if (!hasMetAllMembers || downtimeMs === undefined) return false;
    // If hosts are replaced daily, no member runs long enough to measure a whole day of downtime. The age of the
    // departure record therefore counts too.
    const departure = this.#database.members.departure(node);
    const departureAgeMs = departure === undefined ? 0 : safeWallMsOf(now) - hlcToMs(departure.hlc);
    return Math.max(downtimeMs, departureAgeMs) > this.#config.evictAfterMs;
  }

  /** Returns `left` if the node stopped cleanly, `dead` if it failed, or undefined if nothing is to be written now. */
  #dueDeparture(node: NodeId, hasMajority: boolean, round: Round): Departure | undefined {
    const currentRecord = this.#database.members.departure(node)?.how;
    const hasLeft = round.seen.stateOf(node) === "left";
    // A node that stops cleanly may first be recorded as dead, if its connections close before its leave message
    // arrives.
    if (hasLeft && currentRecord === "dead") return "left";
    if (currentRecord !== undefined) return undefined;
    // The earlier record is gone, so the node has removed it, and must be running out of this member's reach. The node
    // would only remove a second record too.
    if (this.#recorded.has(node)) return undefined;
    // A node that announced its own departure is recorded without a majority.
    if (hasLeft) return "left";
    return hasMajority && this.#countsAsDead(node, round) ? "dead" : undefined;
  }

  #countsAsDead(node: NodeId, round: Round): boolean {
    const { seen, attendance } = round;
    // In a large cluster, an agent has only second-hand news of most members, so it waits (ten minutes by default).
    if (!attendance.isSmallCluster) return this.#hadTimeToBeHeard(node, round);
    // `hasMajority` can be out of date: a partition may have begun just after this member heard from the others.
    if (seen.isStale === true) return false;
    // Mere suspicion is enough, because a running node simply removes a mistaken record. Waiting is riskier: if hosts
    // are replaced quickly, the unrecorded old hosts could outnumber the running ones, leaving no majority to record
    // them.
    return seen.stateOf(node) === "dead" || seen.isSuspectOrDisconnected(node) || this.#hadTimeToBeHeard(node, round);
  }

  /** Whether this member would have heard from the node by now, if the node were running. */
  #hadTimeToBeHeard(node: NodeId, { hasMetAllMembers, now }: Round): boolean {
    const downtimeMs = this.goneForMs(node, now);
    return hasMetAllMembers && downtimeMs !== undefined && downtimeMs >= this.#timeToMeetAllMembersMs;
  }

  get #timeToMeetAllMembersMs(): number {
    return Math.min(this.#config.evictAfterMs, this.#config.evictSettleMs);
  }
}

function takeAttendance({ members, origin }: DatabasePort, config: AgentConfig, seen: MembersSeen): Attendance {
  const self = originNode(origin);
  const { heardOf, isSuspectOrDisconnected, returned = [] } = seen;
  const voters = [...new Set([...members.voters(), ...returned])];
  const others = members.roster().filter((node) => node !== self);
  const isSmallCluster = voters.length <= config.gossip.directMembersMax;
  const isDown = (node: NodeId): boolean => !heardOf.has(node);
  // A large cluster ignores suspicions. Suppose that a network partition has just begun. This member soon suspects its
  // direct peers on the other side, but knows the other members there only through gossip, so they still look alive.
  // Even on the smaller side, it would count a majority, and record the suspects as dead.
  const isDownOrSuspected = (node: NodeId): boolean =>
    isDown(node) || (isSmallCluster && isSuspectOrDisconnected(node));
  return {
    self,
    voters,
    isSmallCluster,
    down: new Set(others.filter(isDown)),
    downOrSuspected: new Set(others.filter(isDownOrSuspected)),
    lowerIdCount: [...heardOf.keys()].filter((node) => node < self && !isDownOrSuspected(node)).length,
  };
}

/**
 * Whether it is this member's turn to record a missing node. The member with the lowest id goes first. If that member
 * has only just joined, it may not know the node. In a small cluster, the others therefore follow in the order of their
 * ids: the second after two sync intervals, the third after four, and so on.
 */
function isOurTurn(attendance: Attendance, missingForMs: number, config: AgentConfig): boolean {
  if (attendance.lowerIdCount === 0) return true;
  const waitMs = attendance.lowerIdCount * ROUNDS_PER_TURN * config.gossip.syncIntervalMaxMs;
  return attendance.isSmallCluster && missingForMs >= waitMs;
}

/**
 * Whether most voters have been heard from since `sinceMs`, when a node went missing. Earlier contact proves nothing,
 * because a partition that cut off the node may also have cut off members that still look alive.
 */
function hasHeardMajoritySince(sinceMs: number, { voters, self }: Attendance, { heardOf }: MembersSeen): boolean {
  const votersHeardSince = voters.filter((it) => it === self || (heardOf.get(it) ?? -Infinity) > sinceMs);
  return votersHeardSince.length > voters.length / 2;
}
