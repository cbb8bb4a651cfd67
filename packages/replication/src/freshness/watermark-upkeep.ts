/**
 * Updates an agent's measurements of replication lag in each round, about once a second.
 *
 * The agent keeps a watermark for each member: the time (`currentAtMs`) up to which it has all that member's writes. If
 * the member says at 10:00 that its latest transaction is number 42, the watermark moves to 10:00 once 42 has arrived
 * here. A member is "late" if its watermark should have advanced by now, but has not.
 */
import type { NodeId } from "@patina/base";
import { LATE_AFTER_ROUNDS } from "./late-member.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";
import { isRefusingConnections } from "./reachability.js";
import type { Freshness } from "./verdict.js";
import type { Watermark } from "./watermark.js";

/** The lag that is assumed for a new member. It is a little more than the lag at which a member counts as late. */
const NEW_MEMBER_LAG_ROUNDS = LATE_AFTER_ROUNDS + 2;

/** For each member, notes whether its process has exited, and advances its watermark as far as its writes allow. */
export function advanceWatermarks(
  agent: MeasuringAgent,
  members: MeasuredMembers,
  freshness: Freshness,
  nowMs: number,
): void {
  for (const [node, watermark] of members.watermarks) {
    detectExit(agent, node, watermark, freshness.late.has(node));
    // Members are normally asked in turn. A member that reports its own replica as stale is asked in every round.
    const { isStale: hasReportedBeingStale } = watermark;
    if (hasReportedBeingStale) members.askNextRound(node);
    watermark.advance(agent.database.held, nowMs);
  }
}

/**
 * Sets `watermark.hasEnded` to whether a member that refuses connections has exited, and so cannot be making writes
 * that this agent misses. The decision is made at the first refusal, and stands for as long as the refusals last.
 */
function detectExit(agent: MeasuringAgent, node: NodeId, watermark: Watermark, isLate: boolean): void {
  if (!isRefusingConnections(agent, node, watermark)) {
    watermark.hasEnded = undefined; // Undecided until the next refusal.
    return;
  }
  const wasDecidedAtEarlierRefusal = watermark.hasEnded !== undefined;
  if (wasDecidedAtEarlierRefusal) return;
  // An exiting process closes its connections at once, so the first refusal comes before the member is late. A member
  // that was already late may instead still be running, behind a firewall that rejects packets.
  const hasEverAdvanced = watermark.currentAtMs !== undefined;
  const wentSilentFirst = hasEverAdvanced && isLate;
  watermark.hasEnded = !wentSilentFirst;
}

/**
 * A member counts as stalled if its last progress (`progressMs`) was long ago. No progress is possible while this
 * process is paused, so this function moves that time forward after a pause.
 */
export function discountPause(members: MeasuredMembers, pauseMs: number, nowMs: number): void {
  for (const [node, watermark] of members.watermarks) {
    const isUpAndConnected = members.askable.has(node);
    // For a connected member, add only the length of the pause. A reset to now would hide real stalls from a host that
    // pauses often. For any other member, do reset the time: this agent cannot ask that member, which would seem
    // stalled until peers have reported on it.
    watermark.progressMs = isUpAndConnected ? Math.min(nowMs, watermark.progressMs + pauseMs) : nowMs;
  }
}

/**
 * Moves the watermark that is assumed for new, unmeasured members to a few rounds ago. Call it only while the replica
 * counts as up to date.
 */
export function updateInitialWatermark(members: MeasuredMembers, nowMs: number, roundLengthMs: number): void {
  const hasMeasuredAnyone = [...members.watermarks.values()].some(({ currentAtMs }) => currentAtMs !== undefined);
  const isOnlyMember = members.counted.length === 0;
  // Before the first measurement, the replica counts as up to date merely by default, so leave the time alone.
  if (hasMeasuredAnyone || isOnlyMember) members.assumedCurrentAtMs = nowMs - NEW_MEMBER_LAG_ROUNDS * roundLengthMs;
}
