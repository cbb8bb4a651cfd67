/**
 * Maintains the members' watermarks in each round of lag measurement, about once a second. A watermark is the time up
 * to which this replica has all of one member's writes. The member announces its latest version (transaction number),
 * and the arrival of that version here is the proof that advances the watermark. A member whose proof is overdue
 * is late.
 */
import type { NodeId } from "@patina/base";
import { LATE_AFTER_ROUNDS } from "./late-member.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";
import { isRefusingConnections } from "./reachability.js";
import type { Freshness } from "./verdict.js";
import type { Watermark } from "./watermark.js";

const NEW_MEMBER_LAG_ROUNDS = LATE_AFTER_ROUNDS + 2;

/** Advances the watermark of each member whose announced version has arrived by now. */
export function advanceWatermarks(
  agent: MeasuringAgent,
  members: MeasuredMembers,
  freshness: Freshness,
  nowMs: number,
): void {
  for (const [node, watermark] of members.watermarks) {
    detectExit(agent, node, watermark, freshness.late.has(node));
    const { isStale: hasReportedBeingStale } = watermark;
    if (hasReportedBeingStale) members.askNextRound(node);
    watermark.advance(agent.database.held, nowMs);
  }
}

/** Records in the watermark whether the member's process has exited, judging by refused connections. */
function detectExit(agent: MeasuringAgent, node: NodeId, watermark: Watermark, isLate: boolean): void {
  if (!isRefusingConnections(agent, node, watermark)) {
    watermark.hasEnded = undefined; // Undecided until the next refusal.
    return;
  }
  const wasDecidedAtEarlierRefusal = watermark.hasEnded !== undefined;
  if (wasDecidedAtEarlierRefusal) return;
  // An exiting process closes its streams at once, so the refusal comes before the member is late. If it went silent
  // first, it may still be running behind a firewall that rejects packets.
  const hasEverGivenProof = watermark.currentAtMs !== undefined;
  const wentSilentFirst = hasEverGivenProof && isLate;
  watermark.hasEnded = !wentSilentFirst;
}

/**
 * Keeps a pause of this process from making members look stalled (without progress for a long time). For a running
 * member, only the pause is subtracted, because a host that pauses often would otherwise never report a stall. For a
 * dead member the timer restarts, because it would otherwise count as stalled until the others have responded.
 */
export function discountPause(members: MeasuredMembers, pauseMs: number, nowMs: number): void {
  for (const [node, watermark] of members.watermarks) {
    const isRunning = members.askable.has(node);
    watermark.progressMs = isRunning ? Math.min(nowMs, watermark.progressMs + pauseMs) : nowMs;
  }
}

/**
 * A new member has given no proof yet, so its watermark starts at an assumed time. This keeps that time just a few
 * rounds in the past, and must be called only while the replica is up to date.
 */
export function updateInitialWatermark(members: MeasuredMembers, nowMs: number, roundLengthMs: number): void {
  const hasProof = [...members.watermarks.values()].some(({ currentAtMs }) => currentAtMs !== undefined);
  const isOnlyMember = members.counted.length === 0;
  if (hasProof || isOnlyMember) members.assumedCurrentAtMs = nowMs - NEW_MEMBER_LAG_ROUNDS * roundLengthMs;
}
