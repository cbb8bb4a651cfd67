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

export function sendRequests({ streams }: MeasuringAgent, members: MeasuredMembers, round: Round): Effect[] {
  const { nowMs, dueMs, lastRoundMs, wasPaused } = round;
  const { watermarks: progressByMember, askable: directPeers } = members;
  // A member is pending if it was asked earlier, and either its response or that transaction has yet to arrive.
  const pending = members.withOutstandingProof();

  // A member is newly pending if its oldest open request is from the previous round. That may be the first sign of a
  // network partition, so all members are then asked at once.
  const isNewlyPending = (node: NodeId): boolean => progressByMember.get(node)?.firstAskedMs === lastRoundMs;
  const shouldAskAll = pending.some(isNewlyPending) || wasPaused;
  const recipients = members.takeMembersToAsk(pending, shouldAskAll ? "all" : "next-in-rotation");

  // The request also names the pending members, because its recipient may know their latest transaction numbers.
  const askedAbout = pending.filter((node) => directPeers.has(node)).slice(0, MARKS_MAX);
  const request = encodeFrame({ kind: "mark-want", stamp: Math.floor(nowMs), nodes: askedAbout });

  // If the round was due at 10 s but the process was frozen until 15 s, nothing has arrived for 5 s, so the wait for
  // the responses counts from 10 s.
  const pendingSinceMs = wasPaused ? dueMs : nowMs;
  return [...recipients].flatMap((node) => {
    // Mark the member as pending even if it is unreachable, so that its response becomes overdue.
    members.ensureWatermark(node).noteAsked(nowMs, pendingSinceMs);
    return streams.isReachable(node) ? streams.send(node, "control", request) : [];
  });
}
