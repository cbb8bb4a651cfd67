/**
 * Sends one round of the requests that measure replication lag. Each asks a member for its latest transaction number.
 * The member is pending until it has responded and that transaction has arrived here.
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
  const pending = members.withOutstandingProof();

  // A newly missing response may be the first sign of a network partition, so all members are asked at once.
  const isPendingSinceLastRound = (node: NodeId): boolean => progressByMember.get(node)?.firstAskedMs === lastRoundMs;
  const shouldAskAll = pending.some(isPendingSinceLastRound) || wasPaused;
  const recipients = members.takeMembersToAsk(pending, shouldAskAll ? "all" : "next-in-rotation");

  // The request also names the pending members, because its recipient may know their latest transaction numbers.
  const askedAbout = pending.filter((node) => directPeers.has(node)).slice(0, MARKS_MAX);
  const request = encodeFrame({ kind: "mark-want", stamp: Math.floor(nowMs), nodes: askedAbout });
  // A process that was paused has received nothing meanwhile, so its requests count from when they were due.
  const pendingSinceMs = wasPaused ? dueMs : nowMs;
  return [...recipients].flatMap((node) => {
    members.ensureWatermark(node).noteAsked(nowMs, pendingSinceMs);
    return streams.isReachable(node) ? streams.send(node, "control", request) : [];
  });
}
