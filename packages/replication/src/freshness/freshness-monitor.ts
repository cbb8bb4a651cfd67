/**
 * Measures how out of date this agent's replica may be, so that lookups can report the age of their data. Failure
 * detection cannot tell: behind a tunnel with a wrong MTU, its small probes succeed while no row arrives.
 *
 * In rounds of one second, the agent therefore asks some members for their latest transaction number (their "mark").
 * For example, `b` is asked at 10 s, and responds "42". Once transaction 42 is here, this replica has all that `b`
 * wrote before 10 s, so the "watermark" of `b` advances to 10 s. If the response or the transaction is overdue, `b` is
 * "late". If most members are late, or this agent fails to fetch writes that others have, the whole replica is "stale".
 *
 * This file has the exchange of marks. `measured-members.ts` chooses whom to ask, `watermark.ts` decides whether one
 * member is late, and `verdict.ts` judges the whole replica.
 */
import { hlcToMs, type NodeId, type Now, originNode } from "@patina/base";
import { encodeFrame, type Frame, type FreshnessMark, MARKS_MAX } from "@patina/gossip";
import type { Effect } from "../protocol.ts";
import { latestVersion } from "../replica/held.ts";
import { LagReports, REPORT_LIFETIME_ROUNDS, ReportedLateMembers } from "./lag-reports.ts";
import { Lapses } from "./lapses.ts";
import { MeasuredMembers, type MeasuringAgent } from "./measured-members.ts";
import { FRESH, type Freshness, isSignificantChange, type LateMember, verdictOf } from "./verdict.ts";
import { type Circumstances, couldHaveFetchedElsewhere, isLate, LATE_AFTER_ROUNDS } from "./watermark.ts";

type MarkFrame = Extract<Frame, { kind: "mark" }>;

/**
 * A network partition may cut off half of a large cluster, but by chance only a third of the sample. Counting each late
 * member double still reveals the partition.
 */
const SAMPLE_MARGIN = 2;
/**
 * For this long after a pause, a running member's lag is this replica's fault. The responses of the idle members would
 * otherwise make the replica current while a busy member's writes are still missing.
 */
const RESUMING_ROUNDS = 3;

export class FreshnessMonitor {
  /**
   * Lease expiries that members could not write to their databases, for example on a full disk. They are unrelated to
   * lag, but cannot spread by replication, so members attach them to their responses.
   */
  readonly lapses = new Lapses();
  /** The factor by which an overloaded host lengthens both its rounds and its timeouts. */
  slowdown = 1;
  /** Whether this agent leaves publishing to other members. The responses carry that news to them. */
  isUnfitToPublish: () => boolean = () => false;
  readonly #agent: MeasuringAgent;
  readonly #members: MeasuredMembers;
  readonly #reportedLate = new ReportedLateMembers();
  readonly #lagReports = new LagReports();
  /** The latest response to each peer that this agent is connected to. */
  readonly #lastResponses = new Map<NodeId, { readonly stamp: number; readonly isUnfitToPublish: boolean }>();
  #freshness: Freshness = FRESH;
  #lastRoundMs = 0;
  #pauseEndedMs = -Infinity;
  #lastSnapshotPieceMs = -Infinity;
  /** Earlier values of `database.held.revision`, for finding the recent writers. Infinity finds none. */
  #revisionAtLastRound = Infinity;
  #revisionTwoRoundsAgo = Infinity;

  constructor(agent: MeasuringAgent) {
    this.#agent = agent;
    this.#members = new MeasuredMembers(agent);
  }

  /** The last published result. */
  get freshness(): Freshness {
    return this.#freshness;
  }

  get returnedMembers(): NodeId[] {
    return this.#members.returned;
  }

  get #roundLengthMs(): number {
    return this.#agent.config.markEveryMs * this.slowdown;
  }

  // Step 1: ask for marks in each round.

  /** Schedules the first round. Until members respond, the replica counts as being as old as its newest change. */
  start({ monotonicMs, wallMs }: Now): Effect[] {
    const { database, node: self } = this.#agent;
    const newestChangeMs = hlcToMs(database.highWater());
    const isEmpty = newestChangeMs === 0;
    const ageMs = isEmpty ? 0 : Math.max(0, wallMs - newestChangeMs);
    this.#members.assumedCurrentAtMs = monotonicMs - ageMs;
    this.#lastRoundMs = monotonicMs;
    // A replica normally catches up in its first sync with a peer, but an unwritable database cannot store what it has
    // missed. Such a replica starts as stale, unless the cluster has no other member.
    const startsStale = database.refusesWrites === true && database.members.voters().some((node) => node !== self);
    if (!startsStale) return [this.#scheduleRound()];
    return [...this.#publish({ ...FRESH, staleSinceMs: monotonicMs - ageMs }), this.#scheduleRound()];
  }

  #scheduleRound(): Effect {
    return { kind: "wake", afterMs: this.#roundLengthMs, timer: { kind: "marks" } };
  }

  onRound(now: Now): Effect[] {
    const nowMs = now.monotonicMs;
    const dueMs = this.#lastRoundMs + this.#roundLengthMs;
    // A round that runs this late shows that the whole process was paused.
    const wasPaused = nowMs - dueMs >= LATE_AFTER_ROUNDS * this.#roundLengthMs;
    this.#members.update(this.freshness, nowMs);
    this.#expireReports(nowMs);
    this.#members.advanceWatermarks(nowMs);
    if (wasPaused) {
      this.#members.discountPause(nowMs - dueMs, nowMs);
      this.#pauseEndedMs = nowMs;
    }

    const requests = this.#sendRequests(nowMs, wasPaused ? dueMs : undefined);
    this.#lastRoundMs = nowMs;
    this.#revisionTwoRoundsAgo = this.#revisionAtLastRound;
    this.#revisionAtLastRound = this.#agent.database.held.revision;

    const events = this.#evaluate("all", nowMs);
    // A stale replica may also be far behind the members that it has not measured yet.
    if (this.freshness.staleSinceMs === undefined) this.#members.advanceAssumedWatermark(nowMs, this.#roundLengthMs);
    return [...requests, ...this.#correctResponses(now), ...events, this.#scheduleRound()];
  }

  /** A paused process has received nothing, so the proofs count as due from `pausedSinceMs`. */
  #sendRequests(nowMs: number, pausedSinceMs: number | undefined): Effect[] {
    const { streams } = this.#agent;
    const members = this.#members;
    const pending = members.withOutstandingProof();
    // A proof that has been outstanding only since the last round may be the first sign of a network partition.
    const isNewlyPending = (node: NodeId): boolean => members.watermarks.get(node)?.firstAskedMs === this.#lastRoundMs;
    const shouldAskAll = pending.some(isNewlyPending) || pausedSinceMs !== undefined;
    const recipients = members.takeMembersToAsk(pending, shouldAskAll ? "all" : "next-in-rotation");

    // The recipients may know the marks of the pending members.
    const askedAbout = pending.filter((node) => members.askable.has(node)).slice(0, MARKS_MAX);
    const request = encodeFrame({ kind: "mark-want", stamp: Math.floor(nowMs), nodes: askedAbout });
    return [...recipients].flatMap((node) => {
      members.ensureWatermark(node).noteAsked(nowMs, pausedSinceMs);
      return streams.isReachable(node) ? streams.send(node, "control", request) : [];
    });
  }

  #expireReports(nowMs: number): void {
    const { database, peers } = this.#agent;
    const { askable } = this.#members;
    this.#lagReports.retainReporters((reporter) => askable.has(reporter) && !this.freshness.late.has(reporter));
    const isDownButStillMember = (node: NodeId): boolean =>
      !peers.up().has(node) && database.members.roster().includes(node);
    this.lapses.onRound(askable, isDownButStillMember, nowMs, nowMs - REPORT_LIFETIME_ROUNDS * this.#roundLengthMs);
  }

  // Step 2: respond to a peer's request.

  answer(to: NodeId, request: Extract<Frame, { kind: "mark-want" }>, now: Now): Effect[] {
    const { database, streams, delivery } = this.#agent;
    const { stamp, nodes: askedAbout } = request;
    // The request may ask about third members. Measure those that this agent can ask directly (`askable`) in the next
    // round, so that the peer's next request gets newer marks.
    for (const node of askedAbout) if (this.#members.askable.has(node)) this.#members.askNextRound(node);
    const marks = this.#buildMarks(to, askedAbout, now);

    // The peer measures only a few members in each round. `heads` gives it the latest transaction of each member that
    // has written in the last two rounds, so that the peer can measure those members first.
    const recentWriters = database.held.changedSince(this.#revisionTwoRoundsAgo).slice(0, MARKS_MAX);
    const heads = new Map(recentWriters.map((origin) => [origin, latestVersion(database, origin)]));

    const isStale = this.freshness.staleSinceMs !== undefined;
    const isUnfitToPublish = this.isUnfitToPublish();
    this.#lastResponses.set(to, { stamp, isUnfitToPublish });
    const ownHealth = { isStale, isUnfitToPublish, lapses: this.lapses.own };
    // In a large cluster, the peer does not ask every member, so forward the others' lease expiries.
    const forwarded = delivery.isLargeCluster ? this.lapses.toForward(to, now.monotonicMs) : [];
    const effects = streams.send(to, "control", encodeFrame({ kind: "mark", stamp, ...ownHealth, marks, heads }));
    if (forwarded.length === 0) return effects;
    return [...effects, ...streams.send(to, "control", encodeFrame({ kind: "lapses", stamp, lapses: forwarded }))];
  }

  /**
   * Responds again to the peers whose last response is wrong about this agent's fitness to publish. In a region of 40,
   * the next publisher would otherwise take up to five rounds to ask.
   */
  #correctResponses(now: Now): Effect[] {
    const isUnfit = this.isUnfitToPublish();
    return [...this.#lastResponses].flatMap(([peer, { stamp, isUnfitToPublish: wasUnfit }]) => {
      if (!this.#agent.streams.isReachable(peer)) this.#lastResponses.delete(peer);
      else if (wasUnfit !== isUnfit) return this.answer(peer, { kind: "mark-want", stamp, nodes: [] }, now);
      return [];
    });
  }

  /** Returns marks for this member, for the members that the peer has asked about, and for the late members. */
  #buildMarks(to: NodeId, askedAbout: readonly NodeId[], now: Now): FreshnessMark[] {
    const { database } = this.#agent;
    const { late, staleSinceMs } = this.freshness;
    // A stale replica reports no late members, because its own lag makes healthy members look late too.
    const reportsLateMembers = staleSinceMs === undefined;
    const lateMembers = reportsLateMembers ? late.keys() : [];
    const ownMark = { origin: database.origin, head: latestVersion(database, database.origin), ageMs: 0 };
    const marks: FreshnessMark[] = [ownMark];
    for (const node of new Set([...askedAbout, ...lateMembers])) {
      if (marks.length > MARKS_MAX) break;
      if (node === to || !this.#members.askable.has(node)) continue;
      const proven = this.#members.watermarks.get(node)?.proven;
      if (proven === undefined) continue;
      const mark = { origin: proven.origin, head: proven.head, ageMs: Math.ceil(now.monotonicMs - proven.atMs) };
      marks.push(reportsLateMembers && late.has(node) ? { ...mark, isLate: true } : mark);
    }
    return marks;
  }

  // Step 3: record a peer's response.

  onAnswer(from: NodeId, frame: Extract<Frame, { kind: "mark" | "lapses" }>, { monotonicMs: nowMs }: Now): Effect[] {
    // `stamp` echoes the time of this agent's request, so a response with a future stamp is invalid.
    if (frame.stamp > nowMs) return [];
    if (frame.kind === "mark") return this.#onMarkFrame(from, frame, nowMs);
    // In a large cluster, an agent polls only some members. A `lapses` frame forwards the lapses of the rest.
    const lapsesOfOthers = frame.lapses.filter(({ node }) => node !== this.#agent.node);
    this.lapses.onForwarded(lapsesOfOthers, frame.stamp);
    return [];
  }

  #onMarkFrame(from: NodeId, frame: MarkFrame, nowMs: number): Effect[] {
    const { database } = this.#agent;
    const { stamp, marks } = frame;
    const sender = this.#members.watermarks.get(from);
    if (sender === undefined) return [];
    sender.isStale = frame.isStale;
    const hasFitnessChanged = sender.isUnfitToPublish !== frame.isUnfitToPublish;
    sender.isUnfitToPublish = frame.isUnfitToPublish;
    const [senderMark] = marks;
    if (senderMark !== undefined)
      this.lapses.onReport(from, frame.lapses, { ...senderMark, atMs: stamp }, database.held);

    // The stamp was rounded down to whole milliseconds, so restore the exact time of the round.
    const askedMs = stamp === Math.floor(this.#lastRoundMs) ? this.#lastRoundMs : stamp;
    this.#recordReportedLags(from, marks, askedMs, nowMs);
    this.#applyMarks(from, frame, askedMs, nowMs);
    // If the peer has recently received a version that is missing here, measure its writer ahead of its turn.
    for (const [origin, versionAtPeer] of frame.heads) {
      const node = originNode(origin);
      if (this.#members.askable.has(node) && latestVersion(database, origin) < versionAtPeer)
        this.#members.ensureWatermark(node).noteDue(askedMs, nowMs);
    }

    // A recovery or a change of publisher should show at once, rather than in the next round.
    const concernsLateMember = marks.some(({ origin }) => this.freshness.late.has(originNode(origin)));
    return concernsLateMember || hasFitnessChanged ? this.#evaluate("already-late", nowMs) : [];
  }

  /** This agent measures a reportedly late member itself if it can, and otherwise believes the reporter. */
  #recordReportedLags(reporter: NodeId, marks: readonly FreshnessMark[], askedMs: number, nowMs: number): void {
    const { delivery, peers } = this.#agent;
    const lagsMs = new Map<NodeId, number>();
    for (const { origin, ageMs } of marks.filter((mark) => mark.isLate === true)) {
      const node = originNode(origin);
      lagsMs.set(node, ageMs);
      if (this.#members.askable.has(node)) {
        this.#members.askNextRound(node);
        continue;
      }
      if (delivery.isLargeCluster) this.#members.askNextRound(reporter); // Only the reporter can say when the lag ends.
      if (peers.up().has(node)) this.#reportedLate.add(node, askedMs - ageMs, nowMs, this.#roundLengthMs);
    }
    this.#lagReports.note(reporter, lagsMs);
  }

  #applyMarks(from: NodeId, frame: MarkFrame, askedMs: number, nowMs: number): void {
    const { database } = this.#agent;
    for (const { origin, head, ageMs } of frame.marks) {
      const node = originNode(origin);
      const watermark = this.#members.watermarks.get(node);
      if (watermark?.outstandingSinceMs === undefined) continue;

      // An advancing watermark also suggests that replication works, which a peer that is behind (`isStale`) puts in
      // doubt. Suppose that a wrong MTU blocks rows, but lets these small responses through:
      // - If version 42 arrived long ago, the mark would advance the watermark at once, and hide the fault. Skip it.
      // - If version 42 is missing, the mark takes effect only once rows get through again. Keep it.
      const isThirdMember = node !== from;
      const isSecondHandFromStalePeer = frame.isStale && isThirdMember;
      if (isSecondHandFromStalePeer && latestVersion(database, origin) >= head) continue;

      watermark.queueAnnouncement({ origin, head, atMs: askedMs - ageMs }, isThirdMember ? nowMs : undefined);
      watermark.advance(database.held, nowMs);
    }
  }

  /**
   * Records the arrival of a piece of a peer's snapshot as progress. A snapshot's transactions are recorded only after
   * its last piece, so a replica that is receiving a long snapshot would otherwise seem to have stopped catching up.
   */
  noteSnapshotPiece({ monotonicMs }: Now): void {
    this.#lastSnapshotPieceMs = monotonicMs;
  }

  // Step 4: judge the members and the replica.

  #evaluate(scope: "all" | "already-late", nowMs: number): Effect[] {
    const { watermarks, askable: directPeers, counted: otherMembers } = this.#members;
    const late = [...this.#measuredLateMembers(scope, nowMs), ...this.#reportedLate.pruneAndList(watermarks, nowMs)];
    // The `+ 1` counts this agent itself.
    const verdict = verdictOf(late, { members: otherMembers.length + 1, weight: this.#membersPerLatePeer() });
    // A member without a stream could not withdraw its report, and the region would end up with two publishers.
    const unfitToPublish = [...directPeers].filter(
      (node) => watermarks.get(node)?.isUnfitToPublish === true && this.#agent.streams.isReachable(node),
    );
    const isAnyoneBehind = late.length > 0 || [...directPeers].some((node) => watermarks.get(node)?.isStale);
    return this.#publish({ ...verdict, unfitToPublish, isUneven: isAnyoneBehind });
  }

  /** In a small cluster, each late peer stands only for itself. In a sample of 20 out of 100, it stands for 5 × 2. */
  #membersPerLatePeer(): number {
    const { peers, delivery } = this.#agent;
    const isLargeCluster = delivery.isLargeCluster;
    return isLargeCluster ? (SAMPLE_MARGIN * peers.up().size) / Math.max(1, this.#members.askable.size) : 1;
  }

  /** Stores the result and returns an event for it, unless it hardly differs from the last published result. */
  #publish(freshness: Freshness): Effect[] {
    if (!isSignificantChange(this.freshness, freshness)) return [];
    const before = this.freshness;
    this.#freshness = freshness;
    return [{ kind: "event", event: { kind: "freshness", freshness, before } }];
  }

  #measuredLateMembers(scope: "all" | "already-late", nowMs: number): LateMember[] {
    const circumstances: Circumstances = {
      nowMs,
      roundLengthMs: this.#roundLengthMs,
      refusesWrites: this.#agent.database.refusesWrites === true,
      isReplicaStale: this.freshness.staleSinceMs !== undefined,
    };
    const isResuming = nowMs - this.#pauseEndedMs < RESUMING_ROUNDS * this.#roundLengthMs;
    const late: LateMember[] = [];
    for (const [node, watermark] of this.#members.watermarks) {
      if (scope === "already-late" && !this.freshness.late.has(node)) continue;
      if (!isLate(watermark, circumstances)) continue;
      const msWithoutProgress = nowMs - Math.max(watermark.progressMs, this.#lastSnapshotPieceMs);
      late.push({
        node,
        currentAtMs: watermark.currentAtMs ?? watermark.assumedMs,
        kind: this.#members.reachabilityOf(node, watermark),
        isOffered: couldHaveFetchedElsewhere(watermark, circumstances),
        wasMissedInPause: isResuming && this.#members.askable.has(node),
        isStalled: msWithoutProgress >= this.#agent.config.stalledAfterMs * this.slowdown,
      });
    }
    return late;
  }

  /**
   * Whether this replica has caught up with a member at least once since that member joined or returned. With
   * `untilMs`, it must have all the member's writes up to that time. For a member that this agent never asks, the
   * result relies on what peers report.
   */
  hasCaughtUpWith(node: NodeId, untilMs = -Infinity): boolean {
    const { delivery } = this.#agent;
    const currentAtMs = this.#members.watermarks.get(node)?.currentAtMs;
    if (currentAtMs !== undefined && currentAtMs >= untilMs) return true;
    // In a large cluster, this agent asks only the members that it stays connected to. A member that it
    // never asks counts as caught up, unless several peers report that the member's writes lag too far.
    const isNeverAsked = delivery.isLargeCluster && !delivery.keepsStreamTo(node);
    const toleratedLagMs = this.#lastRoundMs - untilMs;
    return isNeverAsked && !this.#lagReports.confirmsLagAbove(node, toleratedLagMs);
  }
}
