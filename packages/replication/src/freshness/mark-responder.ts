/**
 * To measure its replication lag, a peer regularly asks this agent: "What is your latest transaction?" The peer then
 * times how long that transaction takes to reach it. This file builds the response.
 *
 * The answer is a "mark". For example, `{ origin: b, head: 42, ageMs: 700 }` says that 700 ms ago, the latest
 * transaction of the writer `b` was number 42. This agent measures its own lag in the same way, so it can also pass on
 * marks about third members, such as those from which the peer has had no response.
 */
import type { NodeId, Now } from "@patina/base";
import { encodeFrame, type Frame, type FreshnessMark, MARKS_MAX } from "@patina/gossip";
import type { Effect } from "../protocol.js";
import { latestVersion } from "../replica/held.js";
import type { Lapses } from "./lapses.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";
import type { Freshness } from "./verdict.js";

/**
 * A response also lists the writers whose transactions have arrived in the last two rounds. This initial revision keeps
 * that list empty until two rounds have passed.
 */
const LATER_THAN_ANY_REVISION = Infinity;

export class MarkResponder {
  readonly #agent: MeasuringAgent;
  readonly #members: MeasuredMembers;
  /** Lease expiries that a full disk, for example, keeps from being replicated. They travel with the responses. */
  readonly #lapses: Lapses;
  /** The database's revision at the last round. The revision is a counter that grows as transactions arrive. */
  #revisionAtLastRound = LATER_THAN_ANY_REVISION;
  #revisionTwoRoundsAgo = LATER_THAN_ANY_REVISION;

  constructor(agent: MeasuringAgent, members: MeasuredMembers, lapses: Lapses) {
    this.#agent = agent;
    this.#members = members;
    this.#lapses = lapses;
  }

  /** Remembers the database's revision, for finding the recent writers. Call it in each round of lag measurement. */
  onRound(): void {
    this.#revisionTwoRoundsAgo = this.#revisionAtLastRound;
    this.#revisionAtLastRound = this.#agent.database.held.revision;
  }

  /** Returns the effects that send the response. `freshness` is the result of this agent's own lag measurements. */
  respond(to: NodeId, request: Extract<Frame, { kind: "mark-want" }>, freshness: Freshness, now: Now): Effect[] {
    const { database, streams, delivery } = this.#agent;
    const { stamp, nodes: askedAbout } = request;
    // The request may ask about third members. Measure those that this agent can ask directly (`askable`) in the next
    // round, so that the peer's next request gets newer marks.
    for (const node of askedAbout) if (this.#members.askable.has(node)) this.#members.askNextRound(node);
    const marks = this.#buildMarks(to, askedAbout, freshness, now);

    // The peer measures only a few members in each round. `heads` gives it the latest transaction of each member that
    // has written in the last two rounds, so that the peer can measure those members first.
    const recentWriters = database.held.changedSince(this.#revisionTwoRoundsAgo).slice(0, MARKS_MAX);
    const heads = new Map(recentWriters.map((origin) => [origin, latestVersion(database, origin)]));

    // Say whether this replica is itself behind (stale), or even unable to catch up (stuck).
    const isStale = freshness.staleSinceMs !== undefined;
    const ownHealth = { isStale, isStuck: freshness.isStuck, lapses: this.#lapses.own };
    // In a large cluster, the peer does not ask every member, so forward the others' lease expiries.
    const forwarded = delivery.isLargeCluster ? this.#lapses.toForward(to, now.monotonicMs) : [];
    const effects = streams.send(to, "control", encodeFrame({ kind: "mark", stamp, ...ownHealth, marks, heads }));
    if (forwarded.length === 0) return effects;
    return [...effects, ...streams.send(to, "control", encodeFrame({ kind: "lapses", stamp, lapses: forwarded }))];
  }

  /**
   * Returns marks for this member, for the members that the peer has asked about, and for the `late` members, whose
   * writes should have arrived here by now but have not.
   */
  #buildMarks(to: NodeId, askedAbout: readonly NodeId[], { late, staleSinceMs }: Freshness, now: Now): FreshnessMark[] {
    const { database } = this.#agent;
    // A stale replica reports no late members, because its own lag makes healthy members look late too.
    const reportsLateMembers = staleSinceMs === undefined;
    const lateMembers = reportsLateMembers ? late.keys() : [];
    const ownMark = { origin: database.origin, head: latestVersion(database, database.origin), ageMs: 0 };
    const marks: FreshnessMark[] = [ownMark];
    for (const node of new Set([...askedAbout, ...lateMembers])) {
      if (marks.length > MARKS_MAX) break;
      // Leave out the peer itself, and members that are down or not connected to this agent.
      if (node === to || !this.#members.askable.has(node)) continue;
      // `proven` is the member's latest mark whose transaction has arrived here. Pass it on with its current age.
      const proven = this.#members.watermarks.get(node)?.proven;
      if (proven === undefined) continue;
      const mark = { origin: proven.origin, head: proven.head, ageMs: Math.ceil(now.monotonicMs - proven.atMs) };
      marks.push(reportsLateMembers && late.has(node) ? { ...mark, isLate: true } : mark);
    }
    return marks;
  }
}
