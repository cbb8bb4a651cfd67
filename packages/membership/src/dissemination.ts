/**
 * The queue of rumours, which are news such as "iad-2 is suspect" that ride along in the failure detector's datagrams.
 * The queue holds at most one rumour per node, and prefers those that have been sent least often. The number of times
 * that each is sent grows with the logarithm of the cluster size (SWIM section 4.1). Losing a rumour only delays the
 * news, because members also compare their whole member lists.
 */
import { assert, type NodeId } from "@patina/base";
import type { MembershipConfig } from "./config.ts";

interface QueuedRumour {
  readonly node: NodeId;
  /** The member that suspects `node`, if the rumour is a suspicion. */
  readonly accuser: NodeId | undefined;
  timesSent: number;
}

export class Dissemination {
  readonly #config: MembershipConfig;
  readonly #queue = new Map<NodeId, QueuedRumour>();

  constructor(config: MembershipConfig) {
    this.#config = config;
  }

  get size(): number {
    return this.#queue.size;
  }

  /** Adds news about `node`, which replaces a waiting rumour about it. */
  add(node: NodeId, accuser?: NodeId): void {
    this.#queue.delete(node); // The new entry has to come last in insertion order.
    this.#queue.set(node, { node, accuser, timesSent: 0 });
    if (this.#queue.size > this.#config.rumoursMax) this.#dropMostSent();
    assert(this.#queue.size <= this.#config.rumoursMax, "rumours stay within their limit");
  }

  /**
   * Fills a datagram by passing rumours to `take` until it returns false because the datagram is full. The least-sent
   * rumours come first, and among those the newest. Each rumour that is taken counts as sent.
   */
  fill(clusterSize: number, take: (node: NodeId, accuser: NodeId | undefined) => boolean): void {
    const timesSentMax = this.#config.retransmitFactor * Math.ceil(Math.log10(clusterSize + 1));
    const queue = [...this.#queue.values()].reverse().sort((a, b) => a.timesSent - b.timesSent);
    for (const rumour of queue) {
      if (!take(rumour.node, rumour.accuser)) return;
      rumour.timesSent++;
      if (rumour.timesSent >= timesSentMax) this.#queue.delete(rumour.node);
    }
  }

  #dropMostSent(): void {
    let mostSent: QueuedRumour | undefined;
    for (const rumour of this.#queue.values()) {
      if (mostSent === undefined || rumour.timesSent > mostSent.timesSent) mostSent = rumour;
    }
    if (mostSent !== undefined) this.#queue.delete(mostSent.node);
  }
}
