/**
 * Detects when this member has caught up with a busy cluster after starting. In an idle cluster, it is enough to hold
 * the same versions (transactions) as a peer, but under constant writes two members never do. This class therefore
 * takes each peer's first report of its versions as a goal, and the member has caught up once it holds all the goals.
 *
 * For example, a peer first reports versions 1-100. At its next report it has 1-130, and this member has 1-120. The two
 * still differ, but the goal of 100 is reached. Such a list of versions, for every writer, is called `Holdings`.
 */
import type { Holdings, NodeId } from "@patina/base";
import { hasVersionsBeyond } from "@patina/gossip";
import { JOINED, type JoinState } from "../joining.js";
import type { DatabasePort } from "../ports.js";

export class CatchUp {
  readonly #database: DatabasePort;
  readonly #holdingsAtStart: Holdings;
  /** The peers whose report has become a goal, whether or not that goal has been reached. */
  readonly #countedPeers = new Set<NodeId>();
  /** The first report of each peer, until all its versions are held here. */
  readonly #goals = new Map<NodeId, Holdings>();
  #isDone = false;
  /** `isWaiting` is true while this agent is new to the cluster, and has not finished joining it. */
  readonly #joining: JoinState;

  constructor(database: DatabasePort, joining = JOINED) {
    this.#joining = joining;
    this.#database = database;
    this.#holdingsAtStart = database.holdings();
  }

  /**
   * Handles a report of versions that differ from this member's. Returns true when this member has caught up, which
   * happens only once unless it is still joining.
   */
  onHoldings(peer: NodeId, fullHoldings: () => Holdings): boolean {
    if (!this.#needsMoreReports()) return false;
    const theirs = fullHoldings();
    this.#isDone = this.#hasReachedEarlierGoals();
    this.#setGoalOnce(peer, theirs); // This goal is first checked when the next report arrives.
    // Free the memory, because each goal has an entry for every writer that the cluster has ever had.
    if (!this.#needsMoreReports()) this.#goals.clear();
    return this.#isDone;
  }

  /**
   * Catching up once is normally enough. An agent that is joining with an empty database may have to catch up with
   * several peers, so it checks again at every report until it has joined.
   */
  #needsMoreReports(): boolean {
    return !this.#isDone || this.#joining.isWaiting;
  }

  /** Every peer's goal must be reached, because any one peer may have just started itself. */
  #hasReachedEarlierGoals(): boolean {
    if (this.#countedPeers.size === 0) return false; // No goal has been set yet.
    // Peers send old versions without the rows that were overwritten since. Those rows must have arrived too.
    if (!this.#database.isComplete) return false;
    for (const [peer, goal] of this.#goals) {
      if (hasVersionsBeyond(goal, this.#database.held)) return false;
      this.#goals.delete(peer);
    }
    return true;
  }

  #setGoalOnce(peer: NodeId, theirs: Holdings): void {
    if (this.#countedPeers.has(peer)) return;
    // A peer that lacks versions which this member had at its start is behind itself, so wait for a later report.
    const isPeerBehind = hasVersionsBeyond(this.#holdingsAtStart, theirs);
    if (isPeerBehind) return;
    this.#countedPeers.add(peer);
    this.#goals.set(peer, theirs);
  }
}
