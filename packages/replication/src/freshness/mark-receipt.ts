/**
 * Records a peer's response to a measurement of replication lag. The response consists of marks, such as "member `b`
 * had written up to version 42 at 10:00". Once version 42 is here, this replica has all that `b` wrote until 10:00, so
 * the "watermark" of `b` advances to 10:00.
 *
 * A response has a mark about the peer itself, and may have marks about third members. In a large cluster, this agent
 * depends on those, because it can ask only some members directly (`askable`). If the peer is itself behind, some of
 * its marks about third members are ignored; `applyMarks` explains why.
 *
 * In the example, `origin` is the database of `b`, `head` is 42, and `ageMs` is the time that has passed since 10:00.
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
  startMeasuringRecentWriters(state, response);
}

/**
 * Stores the lags that the peer reports. `isLate` means that the peer is still waiting for a newer mark from `b`, or
 * for its versions. The peer may then lack all that `b` has written since 10:00, so its lag is the mark's age.
 */
function recordReportedLags({ agent, members, lagReports }: MonitorState, response: PeerResponse): void {
  const { from: reporter, frame } = response;
  const lagsMs = new Map<NodeId, number>();
  for (const { origin, ageMs, isLate } of frame.marks) {
    if (isLate !== true) continue;
    const node = originNode(origin);
    lagsMs.set(node, ageMs);
    // In a large cluster, this agent may be unable to ask the late member. To learn when the lag ends,
    // ask the reporter again in the next round.
    const reliesOnReport = agent.delivery.isLargeCluster && !members.askable.has(node);
    if (reliesOnReport) members.askNextRound(reporter);
  }
  lagReports.note(reporter, lagsMs);
}

/** Passes the marks to their members' watermarks. */
function applyMarks({ agent, members, evaluator }: MonitorState, { from, frame, askedMs, nowMs }: PeerResponse): void {
  const { database } = agent;
  for (const { origin, head, ageMs, isLate } of frame.marks) {
    const node = originNode(origin);
    const atMs = askedMs - ageMs;
    // The evaluator measures a reportedly late member itself if it can, and otherwise believes the peer.
    if (isLate === true) evaluator.onReportedLate(node, atMs, nowMs);

    // Skip the mark unless this agent is waiting for a measurement of that member.
    const watermark = members.watermarks.get(node);
    if (watermark === undefined) continue;
    const isAwaitingMember = watermark.outstandingSinceMs !== undefined;
    if (!isAwaitingMember) continue;

    // An advancing watermark also suggests that replication works, which a peer that is behind (`isStale`) puts in
    // doubt. Suppose that a wrong MTU blocks rows, but lets these small responses through:
    // - If version 42 arrived long ago, the mark would advance the watermark at once, and hide the fault. Skip it.
    // - If version 42 is missing, the mark takes effect only once rows get through again. Keep it.
    const isThirdMember = node !== from;
    const isSecondHandFromStalePeer = frame.isStale && isThirdMember;
    if (isSecondHandFromStalePeer && latestVersion(database, origin) >= head) continue;

    // The peer has the third member's version, so from now on this agent could fetch that version from the peer. If
    // the version nevertheless stays missing, the evaluator takes that as a sign that this replica is at fault.
    const availableAtPeerSinceMs = isThirdMember ? nowMs : undefined;
    watermark.queueAnnouncement({ origin, head, atMs }, availableAtPeerSinceMs);
    watermark.advance(database.held, nowMs); // Applies the queued marks whose versions are here.
  }
}

/**
 * Members are measured in turn, so a lag could go unnoticed for several rounds. The peer therefore also lists the
 * versions that it has recently received (`heads`). If one is missing here, its writer's measurement starts now.
 */
function startMeasuringRecentWriters({ agent, members }: MonitorState, response: PeerResponse): void {
  const { frame, askedMs, nowMs } = response;
  for (const [databaseId, versionAtPeer] of frame.heads) {
    const node = originNode(databaseId);
    if (members.askable.has(node) && latestVersion(agent.database, databaseId) < versionAtPeer)
      members.ensureWatermark(node).noteDue(askedMs, nowMs);
  }
}
