/**
 * Measures how out of date this agent's replica may be, so that lookups can report the age of their data. Failure
 * detection cannot tell: behind a tunnel with a wrong MTU, its small probes succeed while no row arrives.
 *
 * In rounds of one second, the agent therefore asks some members for their latest transaction number (their "mark").
 * For example, `b` is asked at 10 s, and responds "42". Once transaction 42 is here, this replica has all that `b`
 * wrote before 10 s, so the "watermark" of `b` advances to 10 s. If the response or the transaction is overdue, `b` is
 * "late". If most members are late, or this agent fails to fetch writes that others have, the whole replica is "stale".
 *
 * The class does no I/O, and returns its messages, timers and events as effects.
 */
import { hlcToMs, type NodeId, type Now } from "@patina/base";
import type { Frame } from "@patina/gossip";
import type { Effect } from "../protocol.js";
import { LagEvaluator } from "./lag-evaluator.js";
import { Lapses } from "./lapses.js";
import { LATE_AFTER_ROUNDS } from "./late-member.js";
import { sendRequests } from "./mark-requests.js";
import { MarkResponder } from "./mark-responder.js";
import { MeasuredMembers, type MeasuringAgent } from "./measured-members.js";
import { PeerResponses } from "./peer-responses.js";
import { FRESH, type Freshness } from "./verdict.js";
import { advanceWatermarks, discountPause, updateInitialWatermark } from "./watermark-upkeep.js";

export class FreshnessMonitor {
  /**
   * Lease expiries that members could not write to their databases, for example on a full disk. They are unrelated to
   * lag, but cannot spread by replication, so members attach them to their responses.
   */
  readonly lapses = new Lapses();
  readonly #agent: MeasuringAgent;
  /** Holds each member's watermark. */
  readonly #members: MeasuredMembers;
  /** Decides from the watermarks which members are late, and whether the whole replica is stale. */
  readonly #evaluator: LagEvaluator;
  /** Responds to peers' requests. */
  readonly #responder: MarkResponder;
  /** Takes in the responses to this agent's requests. */
  readonly #responses: PeerResponses;
  #lastRoundMs = 0;

  constructor(agent: MeasuringAgent) {
    this.#agent = agent;
    this.#members = new MeasuredMembers(agent);
    this.#evaluator = new LagEvaluator(agent, this.#members);
    this.#responder = new MarkResponder(agent, this.#members, this.lapses);
    this.#responses = new PeerResponses(agent, this.#members, this.#evaluator, this.lapses);
  }

  get freshness(): Freshness {
    return this.#evaluator.freshness;
  }

  /** The members that have provably run since the cluster recorded them as gone. */
  get returnedMembers(): NodeId[] {
    return this.#members.returned.nodes;
  }

  /** The factor by which an overloaded host lengthens both its rounds and its timeouts. */
  set slowdown(factor: number) {
    this.#evaluator.slowdown = factor;
  }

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

    // 1. Update the list of members, and advance each watermark whose awaited transaction has arrived.
    this.#members.update(this.freshness, nowMs);
    this.#responses.expireReports(nowMs);
    advanceWatermarks(this.#agent, this.#members, this.freshness, nowMs);
    // Nothing could arrive while this process was paused, so do not hold that time against the members.
    if (wasPaused) discountPause(this.#members, nowMs - dueMs, nowMs);

    // 2. Ask for new marks.
    const round = { nowMs, dueMs, lastRoundMs: this.#lastRoundMs, wasPaused };
    const requests = sendRequests(this.#agent, this.#members, round);
    this.#lastRoundMs = nowMs;
    this.#responder.onRound();

    // 3. Judge all members, and publish which are late.
    const events = this.#evaluator.evaluate("all", nowMs);
    // A member that has not been measured yet is assumed to lag by a few rounds. If the replica is stale, it may be far
    // behind that member too, so the assumed watermark stops advancing.
    if (this.freshness.staleSinceMs === undefined) updateInitialWatermark(this.#members, nowMs, roundLengthMs);
    return [...requests, ...events, this.#scheduleRound()];
  }

  /** Responds to a peer's request. */
  answer(from: NodeId, request: Extract<Frame, { kind: "mark-want" }>, now: Now): Effect[] {
    return this.#responder.respond(from, request, this.freshness, now);
  }

  /** Handles a peer's response. */
  onAnswer(from: NodeId, frame: Extract<Frame, { kind: "mark" | "lapses" }>, { monotonicMs: nowMs }: Now): Effect[] {
    return this.#responses.receive(from, frame, this.#lastRoundMs, nowMs);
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
    return isNeverAsked && !this.#responses.lagReports.confirmsLagAbove(node, toleratedLagMs);
  }

  /**
   * Records the arrival of a piece of a peer's snapshot as progress. A snapshot's transactions are recorded only after
   * its last piece, so a replica that is receiving a long snapshot would otherwise seem to have stopped catching up.
   */
  noteSnapshotPiece({ monotonicMs }: Now): void {
    this.#evaluator.lastSnapshotPieceMs = monotonicMs;
  }
}
