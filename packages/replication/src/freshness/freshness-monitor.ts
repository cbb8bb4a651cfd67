/**
 * Measures replication lag, so that `Agent` can say how out of date its replica may be. Once a second (a round), it
 * asks some members for their latest version (transaction number).
 *
 * For example, `b` is asked at 10 s, and responds with the mark "version 42". Once 42 is here, that is proof that this
 * replica has all that `b` wrote before 10 s, so the watermark of `b` advances to 10 s. A missing response thus counts
 * as lag just like a missing version, and no clocks need to be compared. `LagEvaluator` decides from the watermarks
 * which members are late, and whether the whole replica is stale.
 *
 * The reasons for this design are in ops/decisions/0062-measure-freshness-by-replication.md.
 */
import { hlcToMs, type NodeId, type Now, originNode } from "@patina/base";
import type { Frame } from "@patina/gossip";
import type { Effect } from "../protocol.js";
import { LagEvaluator, LATE_AFTER_ROUNDS, REPORT_LIFETIME_ROUNDS } from "./lag-evaluator.js";
import { LagReports } from "./lag-reports.js";
import { Lapses } from "./lapses.js";
import { recordResponse } from "./mark-receipt.js";
import { sendRequests } from "./mark-requests.js";
import { MarkResponder } from "./mark-responder.js";
import { MeasuredMembers, type MeasuringAgent } from "./measured-members.js";
import { FRESH, type Freshness } from "./verdict.js";

type MarkFrame = Extract<Frame, { kind: "mark" }>;

const NEW_MEMBER_LAG_ROUNDS = LATE_AFTER_ROUNDS + 2;

export class FreshnessMonitor {
  /**
   * An agent that cannot write to its database cannot record that a lease on its machines has expired (lapsed). It adds
   * that news to its responses instead. The monitor only collects it here, and does not use it to measure lag.
   */
  readonly lapses = new Lapses();
  readonly #agent: MeasuringAgent;
  readonly #members: MeasuredMembers;
  readonly #evaluator: LagEvaluator;
  readonly #responder: MarkResponder;
  /** The lags that peers have measured for third members. */
  readonly #lagReports = new LagReports();
  #lastRoundMs = 0;

  constructor(agent: MeasuringAgent) {
    this.#agent = agent;
    this.#members = new MeasuredMembers(agent);
    this.#evaluator = new LagEvaluator(agent, this.#members);
    this.#responder = new MarkResponder(agent, this.#members, this.lapses);
  }

  get freshness(): Freshness {
    return this.#evaluator.freshness;
  }

  /** The members that have provably run since their departure was recorded. */
  get returnedMembers(): NodeId[] {
    return this.#members.returned.nodes;
  }

  /** The factor by which an overloaded host lengthens both its rounds and its timeouts. */
  set slowdown(factor: number) {
    this.#evaluator.slowdown = factor;
  }

  /** Schedules the first round. Until there are proofs, the replica counts as being as old as its newest change. */
  start({ monotonicMs, wallMs }: Now): Effect[] {
    const { database, node: self } = this.#agent;
    const newestChangeMs = hlcToMs(database.highWater());
    const isEmpty = newestChangeMs === 0;
    const ageMs = isEmpty ? 0 : Math.max(0, wallMs - newestChangeMs);
    this.#members.assumedCurrentAtMs = monotonicMs - ageMs;
    this.#lastRoundMs = monotonicMs;
    // A replica that cannot write starts as stale, unless it is the only member. Its first comparison with a peer
    // requests no changes, and so does not show that it has caught up.
    const startsStale = database.refusesWrites === true && database.members.voters().some((node) => node !== self);
    if (!startsStale) return [this.#scheduleRound()];
    return [...this.#evaluator.publish({ ...FRESH, staleSinceMs: monotonicMs - ageMs }), this.#scheduleRound()];
  }

  #scheduleRound(): Effect {
    return { kind: "wake", afterMs: this.#evaluator.roundLengthMs, timer: { kind: "marks" } };
  }

  onRound({ monotonicMs: nowMs }: Now): Effect[] {
    const { roundLengthMs } = this.#evaluator;
    const dueMs = this.#lastRoundMs + roundLengthMs;
    // A round that runs this late shows that the whole process was paused.
    const wasPaused = nowMs - dueMs >= LATE_AFTER_ROUNDS * roundLengthMs;
    this.#members.update(this.freshness, nowMs);
    this.#expireReports(nowMs);
    this.#advanceWatermarks(nowMs);
    if (wasPaused) this.#discountPause(nowMs - dueMs, nowMs);
    const round = { nowMs, dueMs, lastRoundMs: this.#lastRoundMs, wasPaused };
    const requests = sendRequests(this.#agent, this.#members, round);
    this.#lastRoundMs = nowMs;
    this.#responder.onRound();
    const events = this.#evaluator.evaluate("all", nowMs);
    this.#updateInitialWatermark(nowMs, roundLengthMs);
    return [...requests, ...events, this.#scheduleRound()];
  }

  /** Forgets what peers have reported about third members, once it can no longer be trusted. */
  #expireReports(nowMs: number): void {
    const { database, peers } = this.#agent;
    const { askable } = this.#members; // The running members to which this agent keeps a stream.
    const isResponsive = (reporter: NodeId): boolean => askable.has(reporter) && !this.freshness.late.has(reporter);
    this.#lagReports.keep(isResponsive);
    const isDownButStillMember = (node: NodeId): boolean =>
      !peers.up().has(node) && database.members.roster().includes(node);
    const oldestValidReportMs = nowMs - REPORT_LIFETIME_ROUNDS * this.#evaluator.roundLengthMs;
    this.lapses.onRound(askable, isDownButStillMember, nowMs, oldestValidReportMs);
  }

  /** Advances the watermark of each member whose announced version has arrived by now. */
  #advanceWatermarks(nowMs: number): void {
    for (const [node, watermark] of this.#members.watermarks) {
      this.#evaluator.detectExit(node, watermark);
      const { isStale: hasReportedBeingStale } = watermark;
      if (hasReportedBeingStale) this.#members.askNextRound(node);
      watermark.advance(this.#agent.database.held, nowMs);
    }
  }

  /**
   * Keeps a pause of this process from making members look stalled (without progress for a long time). For a running
   * member, only the pause is subtracted, because a host that pauses often would otherwise never report a stall. For a
   * dead member the timer restarts, because it would otherwise count as stalled until the others have responded.
   */
  #discountPause(pauseMs: number, nowMs: number): void {
    for (const [node, watermark] of this.#members.watermarks) {
      const isRunning = this.#members.askable.has(node);
      watermark.progressMs = isRunning ? Math.min(nowMs, watermark.progressMs + pauseMs) : nowMs;
    }
  }

  /**
   * A new member has given no proof yet, so its watermark starts at an assumed time. While this replica is demonstrably
   * current, that time is kept just a few rounds in the past.
   */
  #updateInitialWatermark(nowMs: number, roundLengthMs: number): void {
    if (this.freshness.staleSinceMs !== undefined) return;
    const hasProof = [...this.#members.watermarks.values()].some(({ currentAtMs }) => currentAtMs !== undefined);
    const isOnlyMember = this.#members.counted.length === 0;
    if (hasProof || isOnlyMember) this.#members.assumedCurrentAtMs = nowMs - NEW_MEMBER_LAG_ROUNDS * roundLengthMs;
  }

  /** Responds to a peer's request. */
  answer(from: NodeId, request: Extract<Frame, { kind: "mark-want" }>, now: Now): Effect[] {
    return this.#responder.respond(from, request, this.freshness, now);
  }

  /** Handles a peer's response. */
  onAnswer(from: NodeId, frame: Extract<Frame, { kind: "mark" | "lapses" }>, { monotonicMs: nowMs }: Now): Effect[] {
    // The stamp echoes the time of this agent's request, so one from the future is not a valid response.
    if (frame.stamp > nowMs) return [];
    if (frame.kind === "mark") return this.#onMarkFrame(from, frame, nowMs);
    const lapsesOfOthers = frame.lapses.filter(({ node }) => node !== this.#agent.node);
    this.lapses.onForwarded(lapsesOfOthers, frame.stamp);
    return [];
  }

  /** The frame's first mark is about its sender. The rest pass on the sender's proofs about third members. */
  #onMarkFrame(from: NodeId, frame: MarkFrame, nowMs: number): Effect[] {
    const { database } = this.#agent;
    const { stamp, marks } = frame;
    const sender = this.#members.watermarks.get(from);
    if (sender === undefined) return [];
    sender.isStale = frame.isStale;
    sender.isStuck = frame.isStuck; // The sender is unable to catch up.
    const [senderMark] = marks;
    if (senderMark !== undefined)
      this.lapses.onReport(from, frame.lapses, { ...senderMark, atMs: stamp }, database.held);
    // The stamp was rounded down to whole milliseconds, so restore the exact time of the round.
    const askedMs = stamp === Math.floor(this.#lastRoundMs) ? this.#lastRoundMs : stamp;
    const state = {
      agent: this.#agent,
      members: this.#members,
      evaluator: this.#evaluator,
      lagReports: this.#lagReports,
    };
    recordResponse(state, { from, frame, askedMs, nowMs });
    // Members become late only in a round, but a response can clear that immediately.
    const concernsLateMember = marks.some(({ origin }) => this.freshness.late.has(originNode(origin)));
    return concernsLateMember ? this.#evaluator.evaluate("already-late", nowMs) : [];
  }

  /**
   * Whether this replica has caught up with a member at least once since that member joined or returned. With
   * `untilMs`, it must have all the member's writes up to that time. In a large cluster, a member that this agent never
   * asks counts as caught up, unless several peers have measured a greater lag for it.
   */
  hasCaughtUpWith(node: NodeId, untilMs = -Infinity): boolean {
    const { delivery } = this.#agent;
    const currentAtMs = this.#members.watermarks.get(node)?.currentAtMs;
    if (currentAtMs !== undefined && currentAtMs >= untilMs) return true;
    const isNeverAsked = delivery.isRelayed && !delivery.keepsStreamTo(node);
    const toleratedLagMs = this.#lastRoundMs - untilMs;
    return isNeverAsked && !this.#lagReports.exceeds(node, toleratedLagMs);
  }

  /** Counts a piece of a peer's snapshot as progress, because the snapshot's versions are recorded only at its end. */
  noteSnapshotPiece({ monotonicMs }: Now): void {
    this.#evaluator.lastSnapshotPieceMs = monotonicMs;
  }
}
