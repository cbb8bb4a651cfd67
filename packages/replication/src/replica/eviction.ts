/**
 * Decides when to record that another member has gone away, which happens in two stages. First its departure is
 * recorded, so that it no longer counts towards majorities. After `evictAfterMs` it is evicted, so that the cluster no
 * longer keeps tombstones for it. A member that returns after either stage loses no data.
 *
 * `MemberWrites` calls `due` about once a second, and writes the resulting rows to the member table. See "Departure and
 * eviction" in ops/guide/inside/hosts.md.
 */
import { hlcToMs, type NodeId, type Now, originNode, type RowWrite, safeWallMsOf } from "@patina/base";
import type { MemberState } from "@patina/membership";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";

/** What this member sees of the others. */
export interface MembersSeen {
  /** The live members, each with the monotonic time at which it was last heard from. */
  readonly heardOf: ReadonlyMap<NodeId, number>;
  /** False for a node that another member still reaches. */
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

/** How many anti-entropy rounds a member gets to record a departure, before the member with the next id may do so. */
const ROUNDS_PER_TURN = 2;

export class Eviction {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** Since when each node in the member table has been down, on the monotonic clock. */
  readonly #goneSince = new Map<NodeId, number>();
  /** Like `#goneSince`, but also includes the live nodes for which `isMissed` is true. */
  readonly #absentSince = new Map<NodeId, number>();
  /**
   * How long each node had been down when this agent last stopped. Without this, agents that restart every day would
   * never see an outage last long enough for an eviction.
   */
  readonly #downAtLastStopMs: Map<NodeId, number>;
  /**
   * The nodes whose current absence has been recorded. If only this member cannot reach a node, the node withdraws the
   * record, and this member must not write it again.
   */
  readonly #recorded = new Set<NodeId>();
  /** When `due` was first called, on the monotonic clock. */
  #begunMs: number | undefined;

  constructor(database: DatabasePort, config: AgentConfig, downAtLastStopMs: ReadonlyMap<NodeId, number> = new Map()) {
    this.#database = database;
    this.#config = config;
    this.#downAtLastStopMs = new Map(downAtLastStopMs);
  }

  /** How long a node has been down. Undefined if it is up, or is not in the member table. */
  goneForMs(node: NodeId, { monotonicMs }: Now): number | undefined {
    const sinceMs = this.#goneSince.get(node);
    return sinceMs === undefined ? this.#downAtLastStopMs.get(node) : monotonicMs - sinceMs;
  }

  /**
   * Returns the departures and evictions that this member should write now. Normally, the live member with the lowest
   * id writes them. In a small cluster, the others take turns to record a departure after it, because that member may
   * be too new to have met the departed node.
   */
  due(seen: MembersSeen, now: Now): RowWrite[] {
    const { members, origin } = this.#database;
    const self = originNode(origin);
    const { heardOf, isGone, isMissed, stateOf, returned = [], isStale = false } = seen;
    const { evictAfterMs, evictSettleMs, gossip } = this.#config;
    const voters = [...new Set([...members.voters(), ...returned])];
    const others = members.roster().filter((node) => node !== self);
    // A large cluster knows of most members only through gossip, so they still look alive early in a network partition.
    const isSmallCluster = voters.length <= gossip.directMembersMax;
    const isAbsent = (node: NodeId): boolean => !heardOf.has(node) || (isSmallCluster && isMissed(node));
    this.#trackGone(new Set(others.filter((node) => !heardOf.has(node))), heardOf, now);
    this.#trackAbsent(new Set(others.filter(isAbsent)), now);
    const settleMs = Math.min(evictAfterMs, evictSettleMs);
    // Just after startup, this member may not yet have heard from a node that returned while it was down.
    const isSettled = now.monotonicMs - (this.#begunMs ??= now.monotonicMs) >= settleMs;
    // This member's position in the order of turns. It is 0 for the live member with the lowest id.
    const rank = [...heardOf.keys()].filter((node) => node < self && !isAbsent(node)).length;
    return [...this.#absentSince].flatMap(([node, sinceMs]) => {
      const isOurTurn = now.monotonicMs - sinceMs >= rank * ROUNDS_PER_TURN * gossip.syncIntervalMaxMs;
      const mayRecord = rank === 0 || (isSmallCluster && isOurTurn);
      if (!mayRecord) return [];
      const isReachedByPeer = !heardOf.has(node) && !isGone(node);
      if (isReachedByPeer) return [];
      // A network partition cuts off many members at once, but they are detected one by one. Only the members that were
      // heard from after this node went missing therefore count towards the majority.
      const votersHeardSince = voters.filter((it) => it === self || (heardOf.get(it) ?? -Infinity) > sinceMs);
      const hasMajority = votersHeardSince.length > voters.length / 2;
      const departure = members.departure(node);
      const state = stateOf(node);
      const goneMs = this.goneForMs(node, now);
      // Use the age of the departure record too. If hosts are replaced daily, it is older than any running process.
      const departedMs = departure === undefined ? 0 : safeWallMsOf(now) - hlcToMs(departure.hlc);
      const isOverdue = isSettled && goneMs !== undefined && Math.max(goneMs, departedMs) > evictAfterMs;
      if (rank === 0 && hasMajority && isOverdue) return members.eviction(node) ?? [];
      // Correct the record of a node that stopped cleanly, if its streams closed before its leave message arrived.
      if (state === "left" && departure?.how === "dead") return members.departing(node, "left");
      if (departure !== undefined || this.#recorded.has(node)) return [];
      // A node that announced its own departure is recorded without a majority.
      if (state === "left") return members.departing(node, "left");
      // If the node's stream broke shortly before a partition, the majority that was heard since may no longer exist.
      if (isSmallCluster && isStale) return [];
      // A small cluster records a failure immediately. Otherwise, the node must have been down for `settleMs`.
      const isDueAtOnce = isSmallCluster && (state === "dead" || isMissed(node));
      const isDue = isDueAtOnce || (isSettled && (goneMs ?? -1) >= settleMs);
      return hasMajority && isDue ? members.departing(node, "dead") : [];
    });
  }

  /** Must be called after the rows that `due` returned have been written. */
  noteWritten(): void {
    for (const node of this.#absentSince.keys())
      if (this.#database.members.departure(node) !== undefined) this.#recorded.add(node);
  }

  /** Starts timing the nodes that have become absent, and forgets the nodes that no longer are. */
  #trackAbsent(absent: ReadonlySet<NodeId>, { monotonicMs }: Now): void {
    for (const node of this.#absentSince.keys()) {
      if (absent.has(node)) continue;
      this.#absentSince.delete(node);
      this.#recorded.delete(node);
    }
    for (const node of absent) if (!this.#absentSince.has(node)) this.#absentSince.set(node, monotonicMs);
  }

  /**
   * Like `#trackAbsent`, for the nodes that are down. Their time includes any downtime before this agent's last stop.
   */
  #trackGone(gone: ReadonlySet<NodeId>, heardOf: MembersSeen["heardOf"], { monotonicMs }: Now): void {
    for (const node of [...heardOf.keys(), ...this.#goneSince.keys()]) {
      if (gone.has(node)) continue;
      this.#goneSince.delete(node);
      this.#downAtLastStopMs.delete(node);
    }
    for (const node of gone) {
      if (!this.#goneSince.has(node)) this.#goneSince.set(node, monotonicMs - (this.#downAtLastStopMs.get(node) ?? 0));
    }
  }
}
