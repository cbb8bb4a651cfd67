/**
 * Remembers the last piece of a snapshot that each peer was sent. If the next piece can continue it, that piece need
 * not repeat which transactions (versions) this replica holds, and which tombstones it has purged.
 */
import type { Heads, NodeId } from "@patina/base";
import type { DatabasePort } from "../ports.js";

/** The last piece that a peer was sent, and this replica's state at that time. */
export interface SentPiece {
  readonly number: number;
  /** A counter that increases whenever the held versions change. */
  readonly revision: number;
  /** For each writer, the latest version whose tombstones were purged. */
  readonly purged: Heads;
}

export class SentPieces {
  readonly #database: DatabasePort;
  readonly #lastSentPieces = new Map<NodeId, SentPiece>();

  constructor(database: DatabasePort) {
    this.#database = database;
  }

  remember(peer: NodeId, number: number): void {
    const { held, deletions } = this.#database;
    this.#lastSentPieces.set(peer, { number, revision: held.revision, purged: deletions.forgotten() });
  }

  /** The piece that was sent most recently, unless the peer missed it, or more tombstones have been purged since. */
  findContinuable(peer: NodeId, lastReceivedByPeer: number): SentPiece | undefined {
    const sent = this.#lastSentPieces.get(peer);
    if (sent?.number !== lastReceivedByPeer) return undefined;
    // `forgotten` returns the same map object until more tombstones are purged.
    return sent.purged === this.#database.deletions.forgotten() ? sent : undefined;
  }

  forgetPeer(peer: NodeId): void {
    this.#lastSentPieces.delete(peer);
  }
}
