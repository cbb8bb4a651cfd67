/**
 * Sends one round of the requests that measure replication lag. Each asks a member for its latest version (transaction
 * number). Until the member has responded and that version has arrived here, its "proof" is outstanding. A member's
 * `watermark` keeps track of this.
 */
import { encodeFrame, MARKS_MAX } from "@patina/gossip";
import type { Effect } from "../protocol.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";

interface Round {
  readonly nowMs: number;
  readonly dueMs: number;
  readonly lastRoundMs: number;
  /** Whether this round is late because the whole process was paused. */
  readonly wasPaused: boolean;
}

export function sendRequests({ streams }: MeasuringAgent, members: MeasuredMembers, round: Round): Effect[] {
  const { nowMs, dueMs, lastRoundMs, wasPaused } = round;
  const awaited = members.withOutstandingProof();
  // A newly missing response may be the first sign of a network partition, so all members are asked at once.
  const hasNewSilence = awaited.some((node) => members.watermarks.get(node)?.firstAskedMs === lastRoundMs);
  const recipients = members.takeMembersToAsk(awaited, hasNewSilence || wasPaused ? "all" : "next-in-rotation");
  // The request names members whose proofs are outstanding, because the responder may be able to supply them.
  const askedAbout = awaited.filter((node) => members.askable.has(node)).slice(0, MARKS_MAX);
  const request = encodeFrame({ kind: "mark-want", stamp: Math.floor(nowMs), nodes: askedAbout });
  // A process that was paused has received nothing meanwhile, so its requests count from when they were due.
  const proofDueMs = wasPaused ? dueMs : nowMs;
  return [...recipients].flatMap((node) => {
    members.ensureWatermark(node).noteAsked(nowMs, proofDueMs);
    return streams.isReachable(node) ? streams.send(node, "control", request) : [];
  });
}
