/**
 * Handles the responses that an agent gets when it polls its peers, in rounds of about a second. A response carries two
 * unrelated things:
 *
 * - Marks measure replication lag. A mark says, for example, "member `b` has written up to version 42". If version 42
 *   takes too long to arrive here, `b` counts as late.
 * - Lapses are lease expiries that a member could not write to its database, for example on a full disk. While a
 *   lapse is in effect, the services under that lease count as unhealthy.
 */
import { type NodeId, originNode } from "@patina/base";
import type { Frame } from "@patina/gossip";
import type { Effect } from "../protocol.js";
import type { LagEvaluator } from "./lag-evaluator.js";
import { LagReports } from "./lag-reports.js";
import type { Lapses } from "./lapses.js";
import { recordResponse } from "./mark-receipt.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";
import { REPORT_LIFETIME_ROUNDS } from "./reported-late.js";

type MarkFrame = Extract<Frame, { kind: "mark" }>;
type LapsesFrame = Extract<Frame, { kind: "lapses" }>;

export class PeerResponses {
  /** The lags that peers have measured for third members. */
  readonly lagReports = new LagReports();
  readonly #agent: MeasuringAgent;
  readonly #members: MeasuredMembers;
  /** Decides which members are late. */
  readonly #evaluator: LagEvaluator;
  readonly #lapses: Lapses;

  constructor(agent: MeasuringAgent, members: MeasuredMembers, evaluator: LagEvaluator, lapses: Lapses) {
    this.#agent = agent;
    this.#members = members;
    this.#evaluator = evaluator;
    this.#lapses = lapses;
  }

  receive(from: NodeId, frame: MarkFrame | LapsesFrame, lastRoundMs: number, nowMs: number): Effect[] {
    // `stamp` echoes the time of this agent's request, so a response with a future stamp is invalid.
    if (frame.stamp > nowMs) return [];
    if (frame.kind === "mark") return this.#onMarkFrame(from, frame, lastRoundMs, nowMs);
    // In a large cluster, an agent polls only some members. A `lapses` frame forwards the lapses of the rest.
    const lapsesOfOthers = frame.lapses.filter(({ node }) => node !== this.#agent.node);
    this.#lapses.onForwarded(lapsesOfOthers, frame.stamp);
    return [];
  }

  /** Records the sender's health, lapses and marks. Returns an event if the measured lag changes as a result. */
  #onMarkFrame(from: NodeId, frame: MarkFrame, lastRoundMs: number, nowMs: number): Effect[] {
    const { database } = this.#agent;
    const { stamp, marks } = frame;
    const sender = this.#members.watermarks.get(from); // The state of this agent's measurement of the sender.
    if (sender === undefined) return [];
    sender.isStale = frame.isStale; // The sender's own replica is out of date.
    sender.isStuck = frame.isStuck; // The sender is unable to catch up.

    // Once its disk recovers, the sender writes the expiry, and stops listing the lapse. Ending the lapse before that
    // write arrives could send traffic to dead services. So pass on the first mark, which names the sender's latest
    // write, and the writes that have arrived here (`held`).
    const [senderMark] = marks;
    if (senderMark !== undefined)
      this.#lapses.onReport(from, frame.lapses, { ...senderMark, atMs: stamp }, database.held);

    // The stamp was rounded down to whole milliseconds, so restore the exact time of the round.
    const askedMs = stamp === Math.floor(lastRoundMs) ? lastRoundMs : stamp;
    const state = { agent: this.#agent, members: this.#members, evaluator: this.#evaluator };
    // Start waiting for each mark's version to arrive, and store the lags that the sender has measured.
    recordResponse({ ...state, lagReports: this.lagReports }, { from, frame, askedMs, nowMs });

    // If a mark is about a late member, this replica may just have caught up, so judge the late members again now.
    const { late } = this.#evaluator.freshness;
    const concernsLateMember = marks.some(({ origin }) => late.has(originNode(origin)));
    return concernsLateMember ? this.#evaluator.evaluate("already-late", nowMs) : [];
  }

  /** Forgets what peers have reported about third members, once it can no longer be trusted. */
  expireReports(nowMs: number): void {
    const { database, peers } = this.#agent;
    const { askable: directPeers } = this.#members; // The running members that this agent can poll itself.
    const { late } = this.#evaluator.freshness;
    // Drop the lags that an unresponsive peer has reported, because that peer could never withdraw them.
    const isResponsive = (reporter: NodeId): boolean => directPeers.has(reporter) && !late.has(reporter);
    this.lagReports.retainReporters(isResponsive);

    // Drop the forwarded lapses that nobody has repeated recently. Keep the lapses of a member that is down, because
    // the member may only be restarting.
    const isDownButStillMember = (node: NodeId): boolean =>
      !peers.up().has(node) && database.members.roster().includes(node);
    const oldestValidReportMs = nowMs - REPORT_LIFETIME_ROUNDS * this.#evaluator.roundLengthMs;
    this.#lapses.onRound(directPeers, isDownButStillMember, nowMs, oldestValidReportMs);
  }
}
