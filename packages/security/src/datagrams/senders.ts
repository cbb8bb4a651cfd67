/**
 * Remembers each node that has sent encrypted gossip datagrams, so that replays can be rejected, and keys need not be
 * derived for every datagram. Only authentic datagrams add a sender, so forged ones cannot fill the table. If the table
 * is full, the sender that has been silent for longest is forgotten.
 */
import type { KeyObject } from "node:crypto";
import type { NodeId } from "@patina/base";
import { ReplayWindow } from "./replay-window.ts";

export interface Sender {
  /** Identifies the latest start of the sender's process. */
  readonly boot: number;
  /** The datagram counters that have been seen from that process. */
  readonly window: ReplayWindow;
  /**
   * A cache of the sender's derived keys, by the number (epoch) of the cluster key. It is no larger than the keyring.
   */
  readonly keys: Map<number, KeyObject>;
}

export class Senders {
  readonly #max: number;
  readonly #byNode = new Map<NodeId, Sender>();

  constructor(max: number) {
    this.#max = max;
  }

  get size(): number {
    return this.#byNode.size;
  }

  get(node: NodeId): Sender | undefined {
    return this.#byNode.get(node);
  }

  /**
   * Records an authentic datagram. A different boot gets a new window, because its counters are unrelated to the old
   * ones.
   */
  recordDatagram(node: NodeId, boot: number, counter: number, epoch: number, key: KeyObject): void {
    const previous = this.#byNode.get(node);
    const sender = previous?.boot === boot ? previous : { boot, window: new ReplayWindow(), keys: new Map() };
    sender.keys.set(epoch, key);
    sender.window.accept(counter);
    this.#byNode.delete(node); // Moves the sender to the end, since a Map keeps the order of insertion.
    this.#byNode.set(node, sender);
    if (this.#byNode.size <= this.#max) return;
    const [oldest] = this.#byNode.keys();
    if (oldest !== undefined) this.#byNode.delete(oldest);
  }

  /** Called when the keyring has changed. The windows stay, because counters continue across a change of keys. */
  forgetKeys(): void {
    for (const { keys } of this.#byNode.values()) keys.clear();
  }
}
