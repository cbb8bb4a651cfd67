/**
 * Turns comparisons of row digests into events. Two replicas that have applied the same transactions must have the same
 * digest. Every mismatch is reported, but a match only if it is the first with that peer, or ends a divergence.
 */
import type { NodeId } from "@patina/base";
import { event, type ReplicaEffect } from "./replica-effect.js";

export class RowAgreement {
  /** The result of the last comparison with each peer. */
  readonly #hadSameRows = new Map<NodeId, boolean>();

  record(peer: NodeId, ours: string, theirs: string): ReplicaEffect[] {
    const hadAgreed = this.#hadSameRows.get(peer);
    this.#hadSameRows.set(peer, ours === theirs);
    if (ours !== theirs) return [event({ kind: "divergence", peer, ours, theirs })];
    return hadAgreed === true ? [] : [event({ kind: "agreed", peer, isAgain: hadAgreed === false })];
  }

  /** A divergence is remembered, so that its end can be reported after the peer reconnects. */
  forgetPeer(peer: NodeId): void {
    if (this.#hadSameRows.get(peer) === true) this.#hadSameRows.delete(peer);
  }
}
