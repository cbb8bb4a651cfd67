/**
 * Records a peer's response to a measurement of replication lag. The response consists of marks, such as "member `b`
 * had written up to version 42". Once that version is here, it is proof that this replica was current with `b` at that
 * time, and the time becomes the watermark of `b`.
 *
 * In a large cluster, an agent can ask only a sample of the members (`askable`). A response therefore has marks about
 * third members too.
 */
import { type NodeId, originNode } from "@patina/base";
import type { Frame } from "@patina/gossip";
import { latestVersion } from "../replica/held.js";
import type { LagEvaluator } from "./lag-evaluator.js";
import type { LagReports } from "./lag-reports.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";

interface MonitorState {
  readonly agent: MeasuringAgent;
  readonly members: MeasuredMembers;
  readonly evaluator: LagEvaluator;
  readonly lagReports: LagReports;
}

interface PeerResponse {
  readonly from: NodeId;
  readonly frame: Extract<Frame, { kind: "mark" }>;
  /** When this agent sent its request. */
  readonly askedMs: number;
  readonly nowMs: number;
}

export function recordResponse(state: MonitorState, response: PeerResponse): void {
  recordReportedLags(state, response);
  applyMarks(state, response);
  expectProofsFromRecentWriters(state, response);
}

function recordReportedLags({ agent, members, lagReports }: MonitorState, response: PeerResponse): void {
  const { from: reporter, frame } = response;
  const lagsMs = new Map<NodeId, number>();
  for (const { origin, ageMs, isLate } of frame.marks) {
    if (isLate !== true) continue;
    const node = originNode(origin);
    lagsMs.set(node, ageMs);
    // The reporter is asked again in the next round, so that its report ends as soon as the lag does.
    const reliesOnReport = agent.delivery.isRelayed && !members.askable.has(node);
    if (reliesOnReport) members.askNextRound(reporter);
  }
  lagReports.note(reporter, lagsMs);
}

/** A mark says that `head` was the latest version of a member's database (`origin`), `ageMs` before the request. */
function applyMarks({ agent, members, evaluator }: MonitorState, { from, frame, askedMs, nowMs }: PeerResponse): void {
  const { database } = agent;
  for (const { origin, head, ageMs, isLate } of frame.marks) {
    const node = originNode(origin);
    const atMs = askedMs - ageMs;
    if (isLate === true) evaluator.onReportedLate(node, atMs, nowMs);
    const watermark = members.watermarks.get(node);
    // A mark is used only if a proof for its member is outstanding.
    if (watermark?.outstandingSinceMs === undefined) continue;
    const isThirdMember = node !== from;
    // Do not let a stale peer prove that this replica is current with a third member. Suppose that a wrong MTU
    // between two halves of the cluster blocks rows, but not small frames. The peer's marks would be proofs for every
    // member of its half that has written nothing, and too few would remain late for this replica to count as stale.
    if (frame.isStale && isThirdMember && latestVersion(database, origin) >= head) continue;
    // A mark about a third member is also an offer, since the sender has versions that could be fetched from it.
    const offeredMs = isThirdMember ? nowMs : undefined;
    watermark.announce({ origin, head, atMs }, offeredMs);
    watermark.advance(database.held, nowMs);
  }
}

/** If a peer has newer versions of a writer than this replica, that writer's proof becomes due before its turn. */
function expectProofsFromRecentWriters({ agent, members }: MonitorState, response: PeerResponse): void {
  const { frame, askedMs, nowMs } = response;
  for (const [databaseId, versionAtPeer] of frame.heads) {
    const node = originNode(databaseId);
    if (members.askable.has(node) && latestVersion(agent.database, databaseId) < versionAtPeer)
      members.ensureWatermark(node).noteDue(askedMs, nowMs);
  }
}
