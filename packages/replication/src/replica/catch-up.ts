/**
 * Detects when this member has caught up with a busy cluster after starting. Under constant writes, two members never
 * hold exactly the same versions. This class therefore takes each peer's first report of its versions as a goal. The
 * member has caught up once it has reached all the goals, because any one peer may have just started itself.
 *
 * For example, a peer first reports versions 1-100. At its next report, the peer has 1-130, and this member has 1-120.
 * The two still differ, but the goal of 100 is reached.
 */
import type { Holdings, NodeId } from "@patina/base";
import { hasVersionsBeyond } from "@patina/gossip";
import { JOINED, type JoinState } from "../joining.ts";
import type { DatabasePort } from "../ports.ts";

export class CatchUp {
  readonly #database: DatabasePort;
  readonly #joining: JoinState;
  readonly #holdingsAtStart: Holdings;
  readonly #peersThatSetGoal = new Set<NodeId>();
  readonly #unreachedGoals = new Map<NodeId, Holdings>();
  /** The latest report of each peer that is too far behind to set a goal. */
  readonly #reportsOfLagging = new Map<NodeId, Holdings>();
  /** Whether all goals were reached at the last report. While the agent is joining, a new goal can undo this. */
  #passedLastCheck = false;

  constructor(database: DatabasePort, joining = JOINED) {
    this.#joining = joining;
    this.#database = database;
    this.#holdingsAtStart = database.holdings();
  }

  /** Handles a peer's report, and returns whether to announce now that this member has caught up. */
  checkGoalsOnReport(peer: NodeId, readReport: () => Holdings): boolean {
    if (this.#isFinished) return false; // It has been announced already.
    const report = readReport();
    // Check the goals before adding this report as a goal, because this member has had no time to fetch its versions.
    this.#passedLastCheck = this.#areGoalsReached();
    this.#addGoalIfFirstFrom(peer, report);
    if (this.#isFinished) this.#discardGoals();
    return this.#passedLastCheck;
  }

  #addGoalIfFirstFrom(peer: NodeId, theirs: Holdings): void {
    if (this.#peersThatSetGoal.has(peer)) return;
    // A peer that lacks even what this member started with would set too low a goal, so wait for a later report.
    const isPeerBehind = hasVersionsBeyond(this.#holdingsAtStart, theirs);
    if (isPeerBehind) return void this.#reportsOfLagging.set(peer, theirs);
    this.#reportsOfLagging.delete(peer);
    this.#peersThatSetGoal.add(peer);
    this.#unreachedGoals.set(peer, theirs);
  }

  /** False until there is at least one goal. */
  #areGoalsReached(): boolean {
    if (this.#peersThatSetGoal.size === 0) return false;
    // Peers send old versions without the rows that were overwritten since. The newer rows must have arrived too.
    if (!this.#database.isComplete) return false;
    for (const [peer, goal] of this.#unreachedGoals) {
      if (hasVersionsBeyond(goal, this.#database.held)) return false;
      this.#unreachedGoals.delete(peer);
    }
    return true;
  }

  /** A peer that has not reported its versions may be ahead. */
  isNoneAhead(peers: readonly NodeId[]): boolean {
    return peers.every((peer) => this.#hasVersionsOf(peer));
  }

  /** Whether the peer has reported its versions, and this member has fetched them. */
  #hasVersionsOf(peer: NodeId): boolean {
    const theirs = this.#unreachedGoals.get(peer) ?? this.#reportsOfLagging.get(peer);
    return theirs === undefined ? this.#peersThatSetGoal.has(peer) : !hasVersionsBeyond(theirs, this.#database.held);
  }

  /**
   * Whether checking is over for good. Reaching the goals once is normally enough. But a joining agent may have caught
   * up only with another empty agent, so it keeps checking until it has joined.
   */
  get #isFinished(): boolean {
    return this.#passedLastCheck && !this.#joining.isWaiting;
  }

  /** Frees the memory, because each goal has an entry for every writer that the cluster has ever had. */
  #discardGoals(): void {
    this.#unreachedGoals.clear();
    this.#reportsOfLagging.clear();
  }
}
