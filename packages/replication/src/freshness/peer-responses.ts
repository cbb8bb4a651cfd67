/**
 * To measure its replication lag, an agent polls its peers in rounds of about a second. This class takes in their
 * responses. A response consists of marks, such as "member `b` has written up to version 42". If that version takes too
 * long to arrive here, `b` counts as late.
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
  /**
   * Other members' expired leases ("lapses"). They are unrelated to lag, but a member that cannot write an expiry to
   * its database, as on a full disk, reports it in its responses instead.
   */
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
    // In a large cluster, an agent polls only some members. This frame passes on the expired leases of the others.
    const lapsesOfOthers = frame.lapses.filter(({ node }) => node !== this.#agent.node);
    this.#lapses.onForwarded(lapsesOfOthers, frame.stamp);
    return [];
  }

  /** The frame's first mark is about its sender. The rest pass on what the sender knows about third members. */
  #onMarkFrame(from: NodeId, frame: MarkFrame, lastRoundMs: number, nowMs: number): Effect[] {
    const { database } = this.#agent;
    const { stamp, marks } = frame;
    const sender = this.#members.watermarks.get(from); // The state of this agent's measurement of the sender.
    if (sender === undefined) return [];
    sender.isStale = frame.isStale; // The sender's own replica is out of date.
    sender.isStuck = frame.isStuck; // The sender is unable to catch up.

    // Update the sender's expired leases. One that it no longer lists stays in effect until its latest write
    // (`senderMark`) is among the versions `held` here, because that write may mark the lease's services as failed.
    const [senderMark] = marks;
    if (senderMark !== undefined)
      this.#lapses.onReport(from, frame.lapses, { ...senderMark, atMs: stamp }, database.held);

    // The stamp was rounded down to whole milliseconds, so restore the exact time of the round.
    const askedMs = stamp === Math.floor(lastRoundMs) ? lastRoundMs : stamp;
    const state = { agent: this.#agent, members: this.#members, evaluator: this.#evaluator };
    // Start waiting for each mark's version to arrive, and store the lags that the sender has measured.
    recordResponse({ ...state, lagReports: this.lagReports }, { from, frame, askedMs, nowMs });

    // A member that is already late may have caught up, so judge those members now. The rest wait for the next round.
    const { late } = this.#evaluator.freshness;
    const concernsLateMember = marks.some(({ origin }) => late.has(originNode(origin)));
    return concernsLateMember ? this.#evaluator.evaluate("already-late", nowMs) : [];
  }

  /** Forgets what peers have reported about third members, once it can no longer be trusted. */
  expireReports(nowMs: number): void {
    const { database, peers } = this.#agent;
    const { askable: directPeers } = this.#members; // The running members that this agent can poll itself.
    const { late } = this.#evaluator.freshness;
    // A reported lag is kept only while its reporter is responsive.
    const isResponsive = (reporter: NodeId): boolean => directPeers.has(reporter) && !late.has(reporter);
    this.lagReports.keep(isResponsive);

    // A second-hand report of an expired lease is dropped if nobody has repeated it recently. It is kept while the
    // lease's member is down, because that agent may only be restarting.
    const isDownButStillMember = (node: NodeId): boolean =>
      !peers.up().has(node) && database.members.roster().includes(node);
    const oldestValidReportMs = nowMs - REPORT_LIFETIME_ROUNDS * this.#evaluator.roundLengthMs;
    this.#lapses.onRound(directPeers, isDownButStillMember, nowMs, oldestValidReportMs);
  }
}
