/**
 * Responds to a peer that is measuring its replication lag. The response consists mainly of marks, which the peer
 * compares with the transactions that it has received. For example, the mark `{ origin: b, head: 42, ageMs: 700 }` says
 * that 700 ms ago, the latest transaction of the writer `b` was number 42.
 */
import type { NodeId, Now } from "@patina/base";
import { encodeFrame, type Frame, type FreshnessMark, MARKS_MAX } from "@patina/gossip";
import type { Effect } from "../protocol.js";
import { latestVersion } from "../replica/held.js";
import type { Lapses } from "./lapses.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";
import type { Freshness } from "./verdict.js";

/** The initial value of the remembered revisions, with which no writer counts as having written lately. */
const LATER_THAN_ANY_REVISION = Infinity;

export class MarkResponder {
  readonly #agent: MeasuringAgent;
  readonly #members: MeasuredMembers;
  /** A lapse is a lease's expiry that an agent could not write to its database. These responses spread it instead. */
  readonly #lapses: Lapses;
  /** Earlier values of the database's revision, which changes whenever it gains transactions. */
  #revisionAtLastRound = LATER_THAN_ANY_REVISION;
  #revisionTwoRoundsAgo = LATER_THAN_ANY_REVISION;

  constructor(agent: MeasuringAgent, members: MeasuredMembers, lapses: Lapses) {
    this.#agent = agent;
    this.#members = members;
    this.#lapses = lapses;
  }

  /** Call it at each of this agent's own periodic measurements (rounds). A writer stays recent for two of them. */
  onRound(): void {
    this.#revisionTwoRoundsAgo = this.#revisionAtLastRound;
    this.#revisionAtLastRound = this.#agent.database.held.revision;
  }

  /** `freshness` is the result of this agent's own measurements. The response echoes the request's `stamp`. */
  respond(to: NodeId, request: Extract<Frame, { kind: "mark-want" }>, freshness: Freshness, now: Now): Effect[] {
    const { database, streams, delivery } = this.#agent;
    const { stamp, nodes: askedAbout } = request;
    // The peer may also ask about third members. If they are up and connected to this agent (`askable`), measure them
    // soon, so that the peer's next request gets newer marks.
    for (const node of askedAbout) if (this.#members.askable.has(node)) this.#members.askNextRound(node);
    const marks = this.#buildMarks(to, askedAbout, freshness, now);

    // The peer measures the members in turn. List those that have written lately, each with its latest transaction
    // (`heads`), so that the peer can measure them sooner.
    const recentWriters = database.held.changedSince(this.#revisionTwoRoundsAgo).slice(0, MARKS_MAX);
    const heads = new Map(recentWriters.map((origin) => [origin, latestVersion(database, origin)]));

    // Say whether this replica is itself behind (stale), or even unable to catch up (stuck).
    const isStale = freshness.staleSinceMs !== undefined;
    const ownHealth = { isStale, isStuck: freshness.isStuck, lapses: this.#lapses.own };
    // In a large (relayed) cluster, the peer does not ask every member, so other members' lapses are forwarded.
    const forwarded = delivery.isRelayed ? this.#lapses.toForward(to, now.monotonicMs) : [];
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
    // If this replica is itself behind (stale), it reports no late members, because healthy ones would look late too.
    const reportsLateMembers = staleSinceMs === undefined;
    const lateMembers = reportsLateMembers ? late.keys() : [];
    const ownMark = { origin: database.origin, head: latestVersion(database, database.origin), ageMs: 0 };
    const marks: FreshnessMark[] = [ownMark];
    for (const node of new Set([...askedAbout, ...lateMembers])) {
      if (marks.length > MARKS_MAX) break;
      // Leave out the peer itself, and members that are down or not connected to this agent.
      if (node === to || !this.#members.askable.has(node)) continue;
      // Pass on the member's latest mark whose transaction has arrived here, with the age that the mark has by now.
      const proven = this.#members.watermarks.get(node)?.proven;
      if (proven === undefined) continue;
      const mark = { origin: proven.origin, head: proven.head, ageMs: Math.ceil(now.monotonicMs - proven.atMs) };
      marks.push(reportsLateMembers && late.has(node) ? { ...mark, isLate: true } : mark);
    }
    return marks;
  }
}
