/**
 * Records a peer's response to a measurement of replication lag. The response consists of marks, such as "member `b`
 * had written up to version 42 at 10:00". Once version 42 is here, this replica has all that `b` wrote until 10:00. It
 * keeps one such time for each member, called the member's watermark.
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
  startMeasuringRecentWriters(state, response);
}

/** The peer flags a mark as `isLate` if that member's writes reach it late. The mark's age is then their lag. */
function recordReportedLags({ agent, members, lagReports }: MonitorState, response: PeerResponse): void {
  const { from: reporter, frame } = response;
  const lagsMs = new Map<NodeId, number>();
  for (const { origin, ageMs, isLate } of frame.marks) {
    if (isLate !== true) continue;
    const node = originNode(origin);
    lagsMs.set(node, ageMs);
    // If the cluster is large (`isRelayed`) and this agent cannot ask the late member itself, it asks the reporter
    // again in the next round, to learn when the lag ends.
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
    // The evaluator measures a reportedly late member itself if it can, and otherwise believes the peer.
    if (isLate === true) evaluator.onReportedLate(node, atMs, nowMs);

    // A mark is of use only while a measurement of its member is outstanding.
    const watermark = members.watermarks.get(node);
    if (watermark === undefined) continue;
    const isAwaitingMember = watermark.outstandingSinceMs !== undefined;
    if (!isAwaitingMember) continue;

    // A mark whose version is already here advances the watermark without any data having to arrive. If a wrong MTU
    // blocks data but not these small responses, such marks about idle members would hide the fault. They are
    // therefore ignored if they come second-hand from a peer that is itself behind.
    const isThirdMember = node !== from;
    const isSecondHandFromStalePeer = frame.isStale && isThirdMember;
    if (isSecondHandFromStalePeer && latestVersion(database, origin) >= head) continue;

    // From now on, a third member's version can be fetched from the peer, so any further delay is on our side.
    const availableAtPeerSinceMs = isThirdMember ? nowMs : undefined;
    watermark.announce({ origin, head, atMs }, availableAtPeerSinceMs); // Queues the mark.
    watermark.advance(database.held, nowMs); // Applies the queued marks whose versions are here.
  }
}

/**
 * Besides its marks, a response lists the versions that the peer has just received (`heads`). If we lack one of them,
 * its writer is measured at once, instead of waiting for its turn.
 */
function startMeasuringRecentWriters({ agent, members }: MonitorState, response: PeerResponse): void {
  const { frame, askedMs, nowMs } = response;
  for (const [databaseId, versionAtPeer] of frame.heads) {
    const node = originNode(databaseId);
    if (members.askable.has(node) && latestVersion(agent.database, databaseId) < versionAtPeer)
      members.ensureWatermark(node).noteDue(askedMs, nowMs);
  }
}
