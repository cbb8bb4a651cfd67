/**
 * To measure replication lag, an agent regularly asks a few members in turn: "What is your latest transaction number?"
 * This file sends one round of those requests (`mark-want`).
 */
import type { NodeId } from "@patina/base";
import { encodeFrame, MARKS_MAX } from "@patina/gossip";
import type { Effect } from "../protocol.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";

interface Round {
  readonly nowMs: number;
  /** When this round should have started. */
  readonly dueMs: number;
  readonly lastRoundMs: number;
  /** Whether this round is late because the whole process was paused. */
  readonly wasPaused: boolean;
}

/** Chooses this round's recipients, records that each was asked, and returns the effects that send the requests. */
export function sendRequests({ streams }: MeasuringAgent, members: MeasuredMembers, round: Round): Effect[] {
  const { nowMs, dueMs, lastRoundMs, wasPaused } = round;
  const { watermarks: progressByMember, askable: directPeers } = members;
  // A member is pending from the time it is asked until both its response and the transaction named in the response
  // have arrived.
  const pending = members.withOutstandingProof();

  // `firstAskedMs` is the time of a member's oldest open request. A member that has been pending only since the
  // previous round may be the first sign of a network partition, so ask all members at once.
  const isNewlyPending = (node: NodeId): boolean => progressByMember.get(node)?.firstAskedMs === lastRoundMs;
  const shouldAskAll = pending.some(isNewlyPending) || wasPaused;
  const recipients = members.takeMembersToAsk(pending, shouldAskAll ? "all" : "next-in-rotation");

  // Also ask each recipient about the pending members, because it may know their latest transaction numbers.
  const askedAbout = pending.filter((node) => directPeers.has(node)).slice(0, MARKS_MAX);
  const request = encodeFrame({ kind: "mark-want", stamp: Math.floor(nowMs), nodes: askedAbout });

  // Suppose that the round was due at 10 s, but this process was paused until 15 s. The replica has received nothing
  // for those 5 s, so the recipients count as pending since 10 s.
  const pendingSinceMs = wasPaused ? dueMs : nowMs;
  return [...recipients].flatMap((node) => {
    // Mark the member as pending even if it is unreachable, so that its response becomes overdue.
    members.ensureWatermark(node).noteAsked(nowMs, pendingSinceMs);
    return streams.isReachable(node) ? streams.send(node, "control", request) : [];
  });
}
