/**
 * Decides when to record that another member has gone away, which happens in two stages. First its departure is
 * recorded, so that it no longer counts towards majorities. After `evictAfterMs` it is evicted, so that the cluster no
 * longer keeps records of deleted rows for it. For example, a crashed host in a cluster of five is recorded as departed
 * within seconds, and is evicted a day later. A member that returns after either stage loses no data.
 *
 * `MemberWrites` calls `due` about once a second, and writes the resulting rows to the member table. See "Departure and
 * eviction" in ops/guide/inside/hosts.md.
 */
import { hlcToMs, type NodeId, type Now, originNode, type RowWrite, safeWallMsOf } from "@patina/base";
import type { MemberState } from "@patina/membership";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { Absences } from "./absences.js";

/** What this member sees of the others. */
export interface MembersSeen {
  /** The live members, each with the monotonic time at which it was last heard from. */
  readonly heardOf: ReadonlyMap<NodeId, number>;
  /** Whether a node that is down is also out of the other members' reach. */
  readonly isGone: (node: NodeId) => boolean;
  /**
   * True for a live member that is suspected, or whose streams have closed. Its departure is recorded without waiting
   * for it to be declared dead. Otherwise, a cluster that replaces its hosts faster than that would lose its majority.
   */
  readonly isMissed: (node: NodeId) => boolean;
  readonly stateOf: (node: NodeId) => MemberState | undefined;
  /** Members that have run since their departure was recorded. They count in majorities again. */
  readonly returned?: readonly NodeId[];
  /** This member's replica may be missing changes, for example because it cannot reach half of the cluster. */
  readonly isStale?: boolean;
}

/** How many sync intervals a member gets to record a departure, before the member with the next id may do so. */
const ROUNDS_PER_TURN = 2;

/** The facts that one call of `due` uses for every absent node. */
interface Round {
  readonly seen: MembersSeen;
  readonly now: Now;
  readonly self: NodeId;
  /** The members that count towards a majority. */
  readonly voters: readonly NodeId[];
  readonly isSmallCluster: boolean;
  /** False just after startup, when this member may not yet have heard from a node that returned while it was down. */
  readonly isPastStartup: boolean;
  /** How many present members have a lower id than this one. */
  readonly rank: number;
}

export class Eviction {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #absences: Absences;
  /** When `due` was first called, on the monotonic clock. */
  #begunMs: number | undefined;

  constructor(database: DatabasePort, config: AgentConfig, downAtLastStopMs: ReadonlyMap<NodeId, number> = new Map()) {
    this.#database = database;
    this.#config = config;
    this.#absences = new Absences(downAtLastStopMs);
  }

  /** Returns the departures and evictions that this member should write now. */
  due(seen: MembersSeen, now: Now): RowWrite[] {
    const round = this.#beginRound(seen, now);
    return [...this.#absences.absentSince].flatMap(([node, sinceMs]) => this.#dueRecord(node, sinceMs, round) ?? []);
  }

  /** Updates which members are absent, and gathers the facts about the cluster. */
  #beginRound(seen: MembersSeen, now: Now): Round {
    const { members, origin } = this.#database;
    const self = originNode(origin);
    const { heardOf: live, isMissed: isSuspectedOrDisconnected, returned = [] } = seen;
    const voters = [...new Set([...members.voters(), ...returned])];
    // Unlike the voters, the roster includes the members whose departure is recorded.
    const others = members.roster().filter((node) => node !== self);
    const isSmallCluster = voters.length <= this.#config.gossip.directMembersMax;
    const isDown = (node: NodeId): boolean => !live.has(node);
    // Only a small cluster acts on suspicion. A large one knows of most members only through gossip, so they still look
    // alive early in a network partition.
    const isAbsent = (node: NodeId): boolean => isDown(node) || (isSmallCluster && isSuspectedOrDisconnected(node));
    this.#absences.updateDown(new Set(others.filter(isDown)), live.keys(), now);
    this.#absences.updateAbsent(new Set(others.filter(isAbsent)), now);
    this.#begunMs ??= now.monotonicMs;
    const isPastStartup = now.monotonicMs - this.#begunMs >= this.#timeToMeetAllMembersMs;
    const rank = [...live.keys()].filter((node) => node < self && !isAbsent(node)).length;
    return { seen, now, self, voters, isSmallCluster, isPastStartup, rank };
  }

  /** The time that a member needs to learn of all live members. */
  get #timeToMeetAllMembersMs(): number {
    return Math.min(this.#config.evictAfterMs, this.#config.evictSettleMs);
  }

  #dueRecord(node: NodeId, absentSinceMs: number, round: Round): RowWrite | undefined {
    if (!this.#isOurTurn(absentSinceMs, round)) return undefined;

    const { heardOf: live, isGone: isUnreachableForAll } = round.seen;
    const mayBeDownOnlyFromHere = !live.has(node) && !isUnreachableForAll(node);
    if (mayBeDownOnlyFromHere) return undefined;
    const hasMajority = hasHeardMajoritySince(absentSinceMs, round);
    const hasLowestId = round.rank === 0;
    if (hasLowestId && hasMajority && this.#isEvictionDue(node, round)) return this.#database.members.eviction(node);
    return this.#dueDeparture(node, hasMajority, round);
  }

  /**
   * Normally, the live member with the lowest id writes the records. It may be too new to have met the absent node, so
   * in a small cluster the others take turns after it: the second after two intervals, the third after four, and so on.
   */
  #isOurTurn(absentSinceMs: number, { rank, isSmallCluster, now }: Round): boolean {
    if (rank === 0) return true;
    const waitMs = rank * ROUNDS_PER_TURN * this.#config.gossip.syncIntervalMaxMs;
    return isSmallCluster && now.monotonicMs - absentSinceMs >= waitMs;
  }

  #isEvictionDue(node: NodeId, { isPastStartup, now }: Round): boolean {
    const downtimeMs = this.goneForMs(node, now);
    if (!isPastStartup || downtimeMs === undefined) return false;
    // Use the age of the departure record too. If hosts are replaced daily, it is older than any running process.
    const departure = this.#database.members.departure(node);
    const departureAgeMs = departure === undefined ? 0 : safeWallMsOf(now) - hlcToMs(departure.hlc);
    return Math.max(downtimeMs, departureAgeMs) > this.#config.evictAfterMs;
  }

  /** A departure is recorded as `left` if the node stopped cleanly, and as `dead` if it failed. */
  #dueDeparture(node: NodeId, hasMajority: boolean, round: Round): RowWrite | undefined {
    const { members } = this.#database;
    const departure = members.departure(node);
    const hasLeft = round.seen.stateOf(node) === "left";
    // Correct the record of a node that stopped cleanly, if its streams closed before its leave message arrived.
    if (hasLeft && departure?.how === "dead") return members.departing(node, "left");
    if (departure !== undefined) return undefined;
    // Record each absence only once. A running node that only this member cannot reach would keep removing the record.
    if (this.#absences.recorded.has(node)) return undefined;
    // A node that announced its own departure is recorded without a majority.
    if (hasLeft) return members.departing(node, "left");
    return hasMajority && this.#countsAsDead(node, round) ? members.departing(node, "dead") : undefined;
  }

  /** A small cluster records a failure immediately. Otherwise, the node first gets time to be heard. */
  #countsAsDead(node: NodeId, { seen, now, isSmallCluster, isPastStartup }: Round): boolean {
    if (isSmallCluster) {
      // If the node's stream broke shortly before a partition, the majority that was heard since may no longer exist.
      if (seen.isStale === true) return false;
      if (seen.stateOf(node) === "dead" || seen.isMissed(node)) return true;
    }
    const downtimeMs = this.goneForMs(node, now);
    return isPastStartup && downtimeMs !== undefined && downtimeMs >= this.#timeToMeetAllMembersMs;
  }

  /** How long a node has been down. Undefined if it is up, or is not in the member table. */
  goneForMs(node: NodeId, now: Now): number | undefined {
    return this.#absences.downForMs(node, now);
  }

  /** Must be called after the rows that `due` returned have been written. */
  noteWritten(): void {
    for (const node of this.#absences.absentSince.keys())
      if (this.#database.members.departure(node) !== undefined) this.#absences.recorded.add(node);
  }
}

/**
 * A network partition cuts off many members at once, but they are detected one by one. Only the members that were heard
 * from after a node went missing therefore count towards the majority.
 */
function hasHeardMajoritySince(sinceMs: number, { voters, self, seen: { heardOf } }: Round): boolean {
  const votersHeardSince = voters.filter((it) => it === self || (heardOf.get(it) ?? -Infinity) > sinceMs);
  return votersHeardSince.length > voters.length / 2;
}
