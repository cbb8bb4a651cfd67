/**
 * Chooses the members whose replication lag an agent measures in one round, by asking for their latest transaction.
 * Members normally take turns, but some are asked ahead of their turn.
 */
import type { NodeId } from "@patina/base";

interface Candidates {
  /** All other members. */
  readonly counted: readonly NodeId[];
  /** Those that are up, and to which this agent keeps a connection. */
  readonly askable: ReadonlySet<NodeId>;
}

export class AskSchedule {
  readonly #queued = new Set<NodeId>();
  /** The position in `askable` at which the next round's requests begin. */
  #rotationIndex = 0;

  /** With 20 members and 8 per round, the rounds ask members 1-8, then 9-16, then 17-20 and 1-4. */
  nextInRotation(askable: ReadonlySet<NodeId>, perRound: number): NodeId[] {
    const members = [...askable];
    if (members.length <= perRound) return members;
    const start = this.#rotationIndex % members.length;
    this.#rotationIndex = start + perRound;
    // Doubling the list lets the slice wrap around its end.
    return [...members, ...members].slice(start, start + perRound);
  }

  queue(node: NodeId): void {
    this.#queued.add(node);
  }

  /** Returns the members that are queued or down, and empties the queue. */
  takeOutOfTurn({ counted, askable }: Candidates, isDown: (node: NodeId) => boolean): NodeId[] {
    const isQueued = (node: NodeId): boolean => askable.has(node) && this.#queued.has(node);
    // A member that is down cannot receive the request. It is included so that its response becomes overdue.
    const members = counted.filter((node) => isQueued(node) || isDown(node));
    this.#queued.clear();
    return members;
  }
}
