/**
 * Three chores of measuring replication lag, which runs in rounds about once a second. The agent has a watermark for
 * each member: the time (`currentAtMs`) up to which it has all that member's writes. If the member says at 10:00 that
 * its latest transaction is number 42, the watermark moves to 10:00 as soon as 42 has arrived here.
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
    // Members are asked in turn, but one that has called its own replica out of date is asked again at once.
    const { isStale: hasReportedBeingStale } = watermark;
    if (hasReportedBeingStale) members.askNextRound(node);
    watermark.advance(agent.database.held, nowMs);
  }
}

/**
 * When a member starts refusing connections, sets `hasEnded` to whether its process has exited. The value stays for as
 * long as the refusals last. `isLate` means that the member's watermark should have advanced by now, but has not.
 */
function detectExit(agent: MeasuringAgent, node: NodeId, watermark: Watermark, isLate: boolean): void {
  if (!isRefusingConnections(agent, node, watermark)) {
    watermark.hasEnded = undefined; // Undecided until the next refusal.
    return;
  }
  const wasDecidedAtEarlierRefusal = watermark.hasEnded !== undefined;
  if (wasDecidedAtEarlierRefusal) return;
  // An exiting process closes its streams at once, so the refusal comes before the member is late. If it went silent
  // first, it may still be running behind a firewall that rejects packets.
  const hasEverAdvanced = watermark.currentAtMs !== undefined;
  const wentSilentFirst = hasEverAdvanced && isLate;
  watermark.hasEnded = !wentSilentFirst;
}

/**
 * Replication from a member counts as stalled if its last progress (`progressMs`) was long ago. If this process was
 * paused for 5 s, that is not the member's fault, so the time of its last progress moves forward by 5 s.
 */
export function discountPause(members: MeasuredMembers, pauseMs: number, nowMs: number): void {
  for (const [node, watermark] of members.watermarks) {
    const isUpAndConnected = members.askable.has(node);
    // A connected member is credited only with the pause, so that a host that pauses often still reports stalls.
    // Any other member starts afresh. It cannot be asked, so it would seem stalled until our peers have reported on it.
    watermark.progressMs = isUpAndConnected ? Math.min(nowMs, watermark.progressMs + pauseMs) : nowMs;
  }
}

/**
 * A new member has not been measured yet, so its watermark starts at an assumed time. This keeps that time just a few
 * rounds in the past, and must be called only while the replica is up to date.
 */
export function updateInitialWatermark(members: MeasuredMembers, nowMs: number, roundLengthMs: number): void {
  const hasMeasuredAnyone = [...members.watermarks.values()].some(({ currentAtMs }) => currentAtMs !== undefined);
  const isOnlyMember = members.counted.length === 0;
  // Being up to date means something only after a first measurement, unless there is nobody to measure.
  if (hasMeasuredAnyone || isOnlyMember) members.assumedCurrentAtMs = nowMs - NEW_MEMBER_LAG_ROUNDS * roundLengthMs;
}
