/**
 * Lists the members whose writes are late in reaching this replica, and publishes how fresh the replica is as a result.
 *
 * In rounds of about a second, `FreshnessMonitor` asks members for the number of their latest transaction. Once that
 * transaction has arrived here, there is _proof_ that the replica was current for that member. A `Watermark` tracks one
 * member's proofs, and has the time of the last one (`currentAtMs`).
 */
import type { NodeId } from "@patina/base";
import type { Effect } from "../protocol.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";
import { isRefusingConnections, reachabilityOf } from "./reachability.js";
import { FRESH, type Freshness, isSignificantChange, type LateMember, verdictOf } from "./verdict.js";
import type { Watermark } from "./watermark.js";

/** A member is late once its proof is this many rounds overdue, so at 12 s if it was asked at 10 s. */
export const LATE_AFTER_ROUNDS = 1.5;
/** How long a peer's report about a third member stays valid. Every peer is asked again within that time. */
export const REPORT_LIFETIME_ROUNDS = 20;
/**
 * A large cluster asks only a sample of its members. Each late member in the sample counts double, so that an unlucky
 * sample cannot hide a network partition into two halves.
 */
const SAMPLE_MARGIN = 2;

export class LagEvaluator {
  /** The last published result. */
  freshness: Freshness = FRESH;
  /** The factor by which an overloaded host lengthens both its rounds and its timeouts. */
  slowdown = 1;
  /** When a piece of a peer's snapshot last arrived. A piece counts as progress with every member. */
  lastSnapshotPieceMs = -Infinity;
  readonly #agent: MeasuringAgent;
  readonly #members: MeasuredMembers;
  /** Members that this agent has no stream to, and that peers have reported as late. */
  readonly #reportedLate = new Map<NodeId, { readonly currentAtMs: number; readonly untilMs: number }>();

  constructor(agent: MeasuringAgent, members: MeasuredMembers) {
    this.#agent = agent;
    this.#members = members;
  }

  get roundLengthMs(): number {
    return this.#agent.config.markEveryMs * this.slowdown;
  }

  /** With the scope `already-late`, a measured member can stop being late, but cannot become late. */
  evaluate(scope: "all" | "already-late", nowMs: number): Effect[] {
    const { watermarks, askable: directPeers, counted: otherVoters } = this.#members;
    const late = [...this.#measuredLateMembers(scope, nowMs), ...this.#pruneAndListReportedLate(nowMs)];
    // The whole replica is stale if most members are late, or if it has failed to fetch what a third member offers.
    const verdict = verdictOf(late, { members: otherVoters.length + 1, weight: this.#membersPerDirectPeer() });
    // Peers also report on their own replicas: that they are stale, or even stuck (failing to catch up).
    const stuckPeers = [...directPeers].filter((node) => watermarks.get(node)?.isStuck === true);
    const isAnyoneBehind = late.length > 0 || [...directPeers].some((node) => watermarks.get(node)?.isStale);
    return this.publish({ ...verdict, stuck: stuckPeers, isUneven: isAnyoneBehind });
  }

  /** In a large cluster, only the connected members are `askable`. With 20 of 100, each counts 2 * 100 / 20 times. */
  #membersPerDirectPeer(): number {
    const { peers, delivery } = this.#agent;
    const isLargeCluster = delivery.isRelayed;
    return isLargeCluster ? (SAMPLE_MARGIN * peers.up().size) / Math.max(1, this.#members.askable.size) : 1;
  }

  publish(freshness: Freshness): Effect[] {
    if (!isSignificantChange(this.freshness, freshness)) return [];
    const before = this.freshness;
    this.freshness = freshness;
    return [{ kind: "event", event: { kind: "freshness", freshness, before } }];
  }

  // The members that this agent measures itself.

  #measuredLateMembers(scope: "all" | "already-late", nowMs: number): LateMember[] {
    const late: LateMember[] = [];
    for (const [node, watermark] of this.#members.watermarks) {
      if (scope === "already-late" && !this.freshness.late.has(node)) continue;
      if (this.#isLate(watermark, nowMs)) late.push(this.#describeLateMember(node, watermark, nowMs));
    }
    return late;
  }

  #isLate(watermark: Watermark, nowMs: number): boolean {
    // A replica that cannot write assumes nothing: every member is late until it has given a proof.
    if (this.#agent.database.refusesWrites === true && watermark.currentAtMs === undefined) return true;
    return watermark.overdueMs(nowMs, this.roundLengthMs) >= LATE_AFTER_ROUNDS * this.roundLengthMs;
  }

  #describeLateMember(node: NodeId, watermark: Watermark, nowMs: number): LateMember {
    const lastProgressMs = Math.max(watermark.progressMs, this.lastSnapshotPieceMs);
    return {
      node,
      currentAtMs: watermark.currentAtMs ?? watermark.assumedMs, // An assumed time stands in until the first proof.
      kind: reachabilityOf(this.#agent, node, watermark, this.#members.askable),
      isOffered: this.#couldHaveFetchedElsewhere(watermark, nowMs),
      isStalled: nowMs - lastProgressMs >= this.#agent.config.stalledAfterMs * this.slowdown,
    };
  }

  /** Whether a third member has offered the missing transaction, and there has been time to fetch it from there. */
  #couldHaveFetchedElsewhere({ offeredSinceMs }: Watermark, nowMs: number): boolean {
    if (offeredSinceMs === undefined) return false;
    // Fetching may take half a round. A replica that is already stale gets no such grace, or it would count as current
    // the instant that a network partition heals.
    const isReplicaStale = this.freshness.staleSinceMs !== undefined;
    const halfRoundMs = LATE_AFTER_ROUNDS * this.roundLengthMs - this.roundLengthMs;
    const graceMs = isReplicaStale ? 0 : halfRoundMs;
    return nowMs - offeredSinceMs >= graceMs;
  }

  /** Records in the watermark whether the member's process has exited, judging by refused connections. */
  detectExit(node: NodeId, watermark: Watermark): void {
    if (!isRefusingConnections(this.#agent, node, watermark)) {
      watermark.hasEnded = undefined; // Undecided until the next refusal.
      return;
    }
    const wasDecidedAtEarlierRefusal = watermark.hasEnded !== undefined;
    if (wasDecidedAtEarlierRefusal) return;
    // An exiting process closes its streams at once, so the refusal comes before the member is late. If it went silent
    // first, it may still be running behind a firewall that rejects packets.
    const hasEverGivenProof = watermark.currentAtMs !== undefined;
    const wentSilentFirst = hasEverGivenProof && this.freshness.late.has(node);
    watermark.hasEnded = !wentSilentFirst;
  }

  // The members that peers report as late.

  /** Handles a peer's report of a late member. This agent checks for itself if it can, and otherwise believes it. */
  onReportedLate(node: NodeId, currentAtMs: number, nowMs: number): void {
    if (this.#members.askable.has(node)) this.#members.askNextRound(node);
    else if (this.#agent.peers.up().has(node))
      this.#reportedLate.set(node, { currentAtMs, untilMs: nowMs + REPORT_LIFETIME_ROUNDS * this.roundLengthMs });
  }

  /** A peer's report is dropped when it expires, or when this agent begins to measure the member itself. */
  #pruneAndListReportedLate(nowMs: number): LateMember[] {
    const late: LateMember[] = [];
    for (const [node, { currentAtMs, untilMs }] of this.#reportedLate) {
      if (nowMs > untilMs || this.#members.watermarks.has(node)) this.#reportedLate.delete(node);
      else late.push({ node, currentAtMs, kind: "told", isOffered: false, isStalled: false });
    }
    return late;
  }
}
