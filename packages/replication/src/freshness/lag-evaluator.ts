/**
 * Decides whether replication lag concerns single members or this whole replica, and publishes the result.
 *
 * In rounds of about a second, the agent measures a "watermark" for the other members: the time up to which it has all
 * of a member's writes. Suppose that in a cluster of five, the watermark of `b` stops advancing. Then `b` is "late",
 * and only its rows are in doubt. But if three members are late, or if `c` has the writes of `b` and this agent fails
 * to fetch them, the fault is probably here, and the whole replica is "stale".
 *
 * In a large cluster, the agent is connected to only a sample of the members, and relies on their reports for the rest.
 */
import type { NodeId } from "@patina/base";
import type { Effect } from "../protocol.js";
import { type Circumstances, couldHaveFetchedElsewhere, isLate } from "./late-member.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";
import { reachabilityOf } from "./reachability.js";
import { ReportedLateMembers } from "./reported-late.js";
import { isSignificantChange } from "./significant-change.js";
import { FRESH, type Freshness, type LateMember, verdictOf } from "./verdict.js";

/**
 * A network partition may cut off half of a large cluster, but by chance only a third of the sample. Counting each late
 * member double still reveals the partition.
 */
const SAMPLE_MARGIN = 2;

export class LagEvaluator {
  /** The last published result. */
  freshness: Freshness = FRESH;
  /** The factor by which an overloaded host lengthens both its rounds and its timeouts. */
  slowdown = 1;
  /** When a piece of a peer's snapshot last arrived. A piece counts as progress in catching up with every member. */
  lastSnapshotPieceMs = -Infinity;
  readonly #agent: MeasuringAgent;
  readonly #members: MeasuredMembers;
  /** Members that this agent is not connected to, and that peers have reported as late. */
  readonly #reportedLate = new ReportedLateMembers();

  constructor(agent: MeasuringAgent, members: MeasuredMembers) {
    this.#agent = agent;
    this.#members = members;
  }

  get roundLengthMs(): number {
    return this.#agent.config.markEveryMs * this.slowdown;
  }

  /**
   * Finds the late members, judges the whole replica, and publishes the result. Each round uses the scope `all`. When a
   * response arrives between rounds, `already-late` rechecks only the late members, so that a recovery shows at once.
   */
  evaluate(scope: "all" | "already-late", nowMs: number): Effect[] {
    // `otherMembers` includes those that are down. `directPeers` are up, and connected to this agent.
    const { watermarks, askable: directPeers, counted: otherMembers } = this.#members;
    const late = [...this.#measuredLateMembers(scope, nowMs), ...this.#reportedLate.pruneAndList(watermarks, nowMs)];
    // The `+ 1` counts this agent itself.
    const verdict = verdictOf(late, { members: otherMembers.length + 1, weight: this.#membersPerLatePeer() });
    // Add what the peers report about their own replicas. A "stuck" replica is unable to catch up.
    const stuckPeers = [...directPeers].filter((node) => watermarks.get(node)?.isStuck === true);
    const isAnyoneBehind = late.length > 0 || [...directPeers].some((node) => watermarks.get(node)?.isStale);
    return this.publish({ ...verdict, stuck: stuckPeers, isUneven: isAnyoneBehind });
  }

  /** In a small cluster, each late peer stands only for itself. In a sample of 20 out of 100, it stands for 5 × 2. */
  #membersPerLatePeer(): number {
    const { peers, delivery } = this.#agent;
    const isLargeCluster = delivery.isLargeCluster;
    return isLargeCluster ? (SAMPLE_MARGIN * peers.up().size) / Math.max(1, this.#members.askable.size) : 1;
  }

  /** Stores the result and returns an event for it, unless it hardly differs from the last published result. */
  publish(freshness: Freshness): Effect[] {
    if (!isSignificantChange(this.freshness, freshness)) return [];
    const before = this.freshness;
    this.freshness = freshness;
    return [{ kind: "event", event: { kind: "freshness", freshness, before } }];
  }

  #measuredLateMembers(scope: "all" | "already-late", nowMs: number): LateMember[] {
    const circumstances: Circumstances = {
      nowMs,
      roundLengthMs: this.roundLengthMs,
      refusesWrites: this.#agent.database.refusesWrites === true,
      isReplicaStale: this.freshness.staleSinceMs !== undefined,
    };
    const late: LateMember[] = [];
    for (const [node, watermark] of this.#members.watermarks) {
      if (scope === "already-late" && !this.freshness.late.has(node)) continue;
      if (!isLate(watermark, circumstances)) continue;
      const msWithoutProgress = nowMs - Math.max(watermark.progressMs, this.lastSnapshotPieceMs);
      late.push({
        node,
        currentAtMs: watermark.currentAtMs ?? watermark.assumedMs, // Assumed until the first measurement.
        // Whether the member can be asked, is unreachable, or has exited.
        kind: reachabilityOf(this.#agent, node, watermark, this.#members.askable),
        // Whether a third member has the missing writes, which puts the fault on this replica.
        isOffered: couldHaveFetchedElsewhere(watermark, circumstances),
        // Whether this replica has stopped catching up with the member's writes.
        isStalled: msWithoutProgress >= this.#agent.config.stalledAfterMs * this.slowdown,
      });
    }
    return late;
  }

  /**
   * Handles a peer's report that `node` is late. If this agent can ask `node` directly, it does so in the next round.
   * Otherwise it believes the report, provided that `node` is up.
   */
  onReportedLate(node: NodeId, currentAtMs: number, nowMs: number): void {
    if (this.#members.askable.has(node)) this.#members.askNextRound(node);
    else if (this.#agent.peers.up().has(node)) this.#reportedLate.add(node, currentAtMs, nowMs, this.roundLengthMs);
  }
}
