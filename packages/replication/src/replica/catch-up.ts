/**
 * Detects when this member has caught up with a busy cluster after starting. In an idle cluster, it is enough to hold
 * the same versions (transactions) as a peer, but under constant writes two members never do. This class therefore
 * takes each peer's first report of its versions as a goal, and the member has caught up once it holds all the goals.
 *
 * For example, a peer first reports versions 1-100. At its next report it has 1-130, and this member has 1-120. The two
 * still differ, but the goal of 100 is reached. Such a list of versions, for every writer, is called `Holdings`.
 */
import type { Holdings, NodeId } from "@patina/base";
import { JOINED, type JoinState } from "../joining.js";
import type { DatabasePort } from "../ports.js";
import { CatchUpGoals } from "./catch-up-goals.js";

export class CatchUp {
  readonly #goals: CatchUpGoals;
  readonly #joining: JoinState;
  #passedLastCheck = false;

  /** By default, the agent has already joined its cluster. */
  constructor(database: DatabasePort, joining = JOINED) {
    this.#joining = joining;
    this.#goals = new CatchUpGoals(database);
  }

  /** Handles a peer's report, and returns whether to announce now that this member has caught up. */
  onHoldings(peer: NodeId, readReport: () => Holdings): boolean {
    if (this.#isFinished) return false; // It has been announced already.
    const report = readReport();
    // Only earlier reports are checked, because this member has had no time to fetch what this one lists.
    this.#passedLastCheck = this.#goals.areAllReached();
    this.#goals.addIfFirstFrom(peer, report);
    this.#discardGoalsIfFinished();
    return this.#passedLastCheck;
  }

  /**
   * Passing once is normally enough. An agent that is joining with an empty database may have to catch up with several
   * peers, so it keeps checking until it has joined.
   */
  get #isFinished(): boolean {
    return this.#passedLastCheck && !this.#joining.isWaiting;
  }

  #discardGoalsIfFinished(): void {
    if (this.#isFinished) this.#goals.discard();
  }
}
