/**
 * A peer downloads a snapshot of this replica's rows in numbered pieces. The first piece also lists which transactions
 * (versions) this replica holds, and which tombstones it has purged. Those lists are large, so this class remembers
 * what each peer was last sent, and the next piece need carry only what has changed in them.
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
    this.#lastSentPieces.set(peer, { number, revision: held.revision, purged: deletions.latestPurgedVersions() });
  }

  /**
   * Returns the piece on which the next piece can build. Returns undefined if the full lists must be sent, because the
   * peer has not received the last piece, or more tombstones have been purged since.
   */
  findContinuable(peer: NodeId, lastReceivedByPeer: number): SentPiece | undefined {
    const sent = this.#lastSentPieces.get(peer);
    if (sent?.number !== lastReceivedByPeer) return undefined;
    // `latestPurgedVersions` returns the same map object until more tombstones are purged.
    return sent.purged === this.#database.deletions.latestPurgedVersions() ? sent : undefined;
  }

  forgetPeer(peer: NodeId): void {
    this.#lastSentPieces.delete(peer);
  }
}
