/**
 * Responds to a peer that is measuring its replication lag. `FreshnessMonitor` passes on the peer's `mark-want` frame.
 *
 * A mark states the number of a writer's latest transaction at some moment. For example, `{ origin: b, head: 42,
 * ageMs: 700 }` says that 700 ms ago, the database `b` had written nothing after transaction 42. A response has:
 *
 * 1. this member's own mark;
 * 2. marks for the members that the peer asks about, and for those that are late (lagging) here;
 * 3. the heads (latest transaction numbers) of recent writers, so that the peer can ask them before their turn;
 * 4. lapses, which are expired leases that an agent could not write to its database.
 */
import type { NodeId, Now } from "@patina/base";
import { encodeFrame, type Frame, type FreshnessMark, MARKS_MAX } from "@patina/gossip";
import type { Effect } from "../protocol.js";
import { latestVersion } from "../replica/held.js";
import type { Lapses } from "./lapses.js";
import type { MeasuredMembers, MeasuringAgent } from "./measured-members.js";
import type { Freshness } from "./verdict.js";

/** Later than any real revision, so that no writer counts as recent until two rounds have passed. */
const NO_ROUND_YET = Infinity;

export class MarkResponder {
  readonly #agent: MeasuringAgent;
  readonly #members: MeasuredMembers;
  readonly #lapses: Lapses;
  /** Earlier values of the database's revision, which changes whenever it gains transactions. */
  #revisionAtLastRound = NO_ROUND_YET;
  #revisionTwoRoundsAgo = NO_ROUND_YET;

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
    // Get newer marks for the peer's next request. A member is `askable` if it is up, and this agent streams to it.
    for (const node of askedAbout) if (this.#members.askable.has(node)) this.#members.askNextRound(node);
    const marks = this.#buildMarks(to, askedAbout, freshness, now);
    const recentWriters = database.held.changedSince(this.#revisionTwoRoundsAgo).slice(0, MARKS_MAX);
    const heads = new Map(recentWriters.map((origin) => [origin, latestVersion(database, origin)]));
    const isStale = freshness.staleSinceMs !== undefined;
    const ownState = { isStale, isStuck: freshness.isStuck, lapses: this.#lapses.own };
    // In a large (relayed) cluster, the peer does not ask every member, so other members' lapses are forwarded.
    const forwarded = delivery.isRelayed ? this.#lapses.toForward(to, now.monotonicMs) : [];
    const effects = streams.send(to, "control", encodeFrame({ kind: "mark", stamp, ...ownState, marks, heads }));
    if (forwarded.length === 0) return effects;
    return [...effects, ...streams.send(to, "control", encodeFrame({ kind: "lapses", stamp, lapses: forwarded }))];
  }

  #buildMarks(to: NodeId, askedAbout: readonly NodeId[], { late, staleSinceMs }: Freshness, now: Now): FreshnessMark[] {
    const { database } = this.#agent;
    // If this replica is itself behind (stale), it reports no late members, because healthy ones would look late too.
    const reportsLateMembers = staleSinceMs === undefined;
    const lateMembers = reportsLateMembers ? late.keys() : [];
    const ownMark = { origin: database.origin, head: latestVersion(database, database.origin), ageMs: 0 };
    const marks: FreshnessMark[] = [ownMark];
    for (const node of new Set([...askedAbout, ...lateMembers])) {
      if (marks.length > MARKS_MAX) break;
      if (node === to || !this.#members.askable.has(node)) continue;
      // `proven` is the member's latest mark whose transaction has arrived here.
      const proven = this.#members.watermarks.get(node)?.proven;
      if (proven === undefined) continue;
      const mark = { origin: proven.origin, head: proven.head, ageMs: Math.ceil(now.monotonicMs - proven.atMs) };
      marks.push(reportsLateMembers && late.has(node) ? { ...mark, isLate: true } : mark);
    }
    return marks;
  }
}
