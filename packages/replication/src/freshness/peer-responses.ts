/**
 * Takes in peers' responses to an agent's measurement of replication lag, which runs in rounds of about a second. A
 * response can carry two things:
 *
 * - Marks, such as "member `b` had written up to version 42", from which the lag is computed.
 * - Lapses: expired leases that a member could not write to its database. They merely travel with the marks.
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
  /** Decides which members are late, which means that their writes are overdue here. */
  readonly #evaluator: LagEvaluator;
  readonly #lapses: Lapses;

  constructor(agent: MeasuringAgent, members: MeasuredMembers, evaluator: LagEvaluator, lapses: Lapses) {
    this.#agent = agent;
    this.#members = members;
    this.#evaluator = evaluator;
    this.#lapses = lapses;
  }

  receive(from: NodeId, frame: MarkFrame | LapsesFrame, lastRoundMs: number, nowMs: number): Effect[] {
    // The stamp echoes the time of this agent's request, so one from the future is not a valid response.
    if (frame.stamp > nowMs) return [];
    if (frame.kind === "mark") return this.#onMarkFrame(from, frame, lastRoundMs, nowMs);
    const lapsesOfOthers = frame.lapses.filter(({ node }) => node !== this.#agent.node);
    this.#lapses.onForwarded(lapsesOfOthers, frame.stamp);
    return [];
  }

  /** The frame's first mark is about its sender. The rest pass on what the sender knows about third members. */
  #onMarkFrame(from: NodeId, frame: MarkFrame, lastRoundMs: number, nowMs: number): Effect[] {
    const { database } = this.#agent;
    const { stamp, marks } = frame;
    const sender = this.#members.watermarks.get(from);
    if (sender === undefined) return [];
    sender.isStale = frame.isStale; // The sender's own replica is out of date.
    sender.isStuck = frame.isStuck; // The sender is unable to catch up.
    const [senderMark] = marks;
    if (senderMark !== undefined)
      this.#lapses.onReport(from, frame.lapses, { ...senderMark, atMs: stamp }, database.held);
    // The stamp was rounded down to whole milliseconds, so restore the exact time of the round.
    const askedMs = stamp === Math.floor(lastRoundMs) ? lastRoundMs : stamp;
    const state = { agent: this.#agent, members: this.#members, evaluator: this.#evaluator };
    recordResponse({ ...state, lagReports: this.lagReports }, { from, frame, askedMs, nowMs });
    // Members become late only in a round, but a response can clear that immediately.
    const { late } = this.#evaluator.freshness;
    const concernsLateMember = marks.some(({ origin }) => late.has(originNode(origin)));
    return concernsLateMember ? this.#evaluator.evaluate("already-late", nowMs) : [];
  }

  /** Forgets what peers have reported about third members, once it can no longer be trusted. */
  expireReports(nowMs: number): void {
    const { database, peers } = this.#agent;
    const { askable } = this.#members; // The running members to which this agent keeps a stream.
    const { late } = this.#evaluator.freshness;
    const isResponsive = (reporter: NodeId): boolean => askable.has(reporter) && !late.has(reporter);
    this.lagReports.keep(isResponsive);
    const isDownButStillMember = (node: NodeId): boolean =>
      !peers.up().has(node) && database.members.roster().includes(node);
    const oldestValidReportMs = nowMs - REPORT_LIFETIME_ROUNDS * this.#evaluator.roundLengthMs;
    this.#lapses.onRound(askable, isDownButStillMember, nowMs, oldestValidReportMs);
  }
}
