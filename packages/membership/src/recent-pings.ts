/**
 * Numbers this node's pings and remembers the targets of the latest ones, for the `Outbox`. An ack repeats its ping's
 * sequence number, so an ack that matches no entry is either too old or was meant for another node.
 */
import type { NodeId, Rng } from "@patina/base";

const SEQUENCE_NUMBERS = 2 ** 32;

export class RecentPings {
  readonly #capacity: number;
  /** The oldest ping comes first. */
  readonly #targetBySeq = new Map<number, NodeId>();
  #nextSeq: number;

  constructor(capacity: number, rng: Rng) {
    this.#capacity = capacity;
    // Start at random, so that acks for an earlier process or another node do not match.
    this.#nextSeq = rng.u32();
  }

  /** Records a new ping, and returns its sequence number. */
  add(target: NodeId): number {
    const seq = this.#nextSeq;
    this.#nextSeq = (seq + 1) % SEQUENCE_NUMBERS;
    this.#targetBySeq.set(seq, target);
    for (const oldest of this.#targetBySeq.keys()) {
      if (this.#targetBySeq.size <= this.#capacity) break;
      this.#targetBySeq.delete(oldest);
    }
    return seq;
  }

  wasSentTo(seq: number, node: NodeId): boolean {
    return this.#targetBySeq.get(seq) === node;
  }
}
