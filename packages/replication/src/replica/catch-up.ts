/**
 * Detects when this member has caught up since its start. Holding the same versions as a peer is enough. In a busy
 * cluster two members never do, so it also counts when this member holds all versions that its peers held when they
 * first reported. Only peers count that had everything held here at the start. And all peers heard of must be caught up
 * with, because one of them may have just started itself.
 */
import type { Holdings, NodeId } from "@patina/base";
import { canHelp } from "@patina/gossip";
import { JOINED, type Waiting } from "../joining.js";
import type { StorePort } from "../ports.js";

export class CatchUp {
  readonly #store: StorePort;
  readonly #atStart: Holdings;
  readonly #heard = new Set<NodeId>();
  /** The first report of each peer, until all its versions are held here. */
  readonly #goals = new Map<NodeId, Holdings>();
  #isDone = false;
  /** A newcomer may need more than the first peers, so it is told again and again. */
  readonly #joining: Waiting;

  constructor(store: StorePort, joining = JOINED) {
    this.#joining = joining;
    this.#store = store;
    this.#atStart = store.holdings();
  }

  /** A peer reports other versions than those held here. Returns true once, when this member has caught up. */
  onHoldings(peer: NodeId, whole: () => Holdings): boolean {
    if (this.#isDone && !this.#joining.isWaiting) return false;
    const theirs = whole();
    this.#isDone = this.#heard.size > 0 && this.#store.isComplete && this.#holdsGoals();
    if (!this.#heard.has(peer) && !canHelp(this.#atStart, theirs)) {
      this.#heard.add(peer);
      this.#goals.set(peer, theirs);
    }
    // Each goal has all origins of the cluster.
    if (this.#isDone && !this.#joining.isWaiting) this.#goals.clear();
    return this.#isDone;
  }

  #holdsGoals(): boolean {
    for (const [peer, goal] of this.#goals) {
      if (canHelp(goal, this.#store.held)) return false;
      this.#goals.delete(peer);
    }
    return true;
  }
}
