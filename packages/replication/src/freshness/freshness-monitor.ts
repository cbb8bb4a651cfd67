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
   * An agent that cannot write to its database cannot record that a lease on its machines has expired (lapsed). It adds
   * that news to its responses instead. The monitor only collects it here, and does not use it to measure lag.
   */
  readonly lapses = new Lapses();
  readonly #agent: MeasuringAgent;
  readonly #members: MeasuredMembers;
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

    // Take stock of what has arrived since the last round.
    this.#members.update(this.freshness, nowMs);
    this.#responses.expireReports(nowMs);
    advanceWatermarks(this.#agent, this.#members, this.freshness, nowMs);
    if (wasPaused) discountPause(this.#members, nowMs - dueMs, nowMs);

    // Ask again.
    const round = { nowMs, dueMs, lastRoundMs: this.#lastRoundMs, wasPaused };
    const requests = sendRequests(this.#agent, this.#members, round);
    this.#lastRoundMs = nowMs;
    this.#responder.onRound();

    // Publish which members are late.
    const events = this.#evaluator.evaluate("all", nowMs);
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
   * `untilMs`, it must have all the member's writes up to that time. In a large cluster, a member that this agent never
   * asks counts as caught up, unless several peers have measured a greater lag for it.
   */
  hasCaughtUpWith(node: NodeId, untilMs = -Infinity): boolean {
    const { delivery } = this.#agent;
    const currentAtMs = this.#members.watermarks.get(node)?.currentAtMs;
    if (currentAtMs !== undefined && currentAtMs >= untilMs) return true;
    const isNeverAsked = delivery.isRelayed && !delivery.keepsStreamTo(node);
    const toleratedLagMs = this.#lastRoundMs - untilMs;
    return isNeverAsked && !this.#responses.lagReports.exceeds(node, toleratedLagMs);
  }

  /** Counts a piece of a peer's snapshot as progress, because the snapshot's versions are recorded only at its end. */
  noteSnapshotPiece({ monotonicMs }: Now): void {
    this.#evaluator.lastSnapshotPieceMs = monotonicMs;
  }
}
