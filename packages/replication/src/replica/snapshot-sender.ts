/**
 * Sends a snapshot of all rows to a peer, which merges them into its own. The peer requests one piece at a time.
 *
 * Besides the rows, the peer needs this replica's state: which transactions (versions) it holds, and which tombstones
 * it has purged. The first piece has that state in full. Later pieces are normally continuations, which describe only
 * how the state has changed.
 */
import type { NodeId, Now } from "@patina/base";
import { type Frame, NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { event, type ReplicaEffect } from "./replica-effect.js";
import type { TombstoneGc } from "./tombstone-gc.js";
import { fullState, purgeAnnouncement, stateSince } from "./sender-state.js";
import { type SentPiece, SentPieces } from "./sent-pieces.js";

export type PieceWant = Extract<Frame, { kind: "piece-want" }>;

type PieceRows = Pick<SnapshotPiece, "changes" | "after" | "next">;

/** The value of `previous` in a piece that is not a continuation. */
const NO_PIECE = 0;

export class SnapshotSender {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #tombstoneGc: TombstoneGc;
  /** The peers for whose current merge this replica has verified that it has lost no rows. */
  readonly #verifiedPeers = new Set<NodeId>();
  readonly #sentPieces: SentPieces;
  #pieceCount = 0;

  constructor(database: DatabasePort, config: AgentConfig, tombstoneGc: TombstoneGc) {
    this.#database = database;
    this.#config = config;
    this.#tombstoneGc = tombstoneGc;
    this.#sentPieces = new SentPieces(database);
  }

  sendPiece(to: NodeId, want: PieceWant, now: Now): ReplicaEffect[] {
    const database = this.#database;
    const continued = this.#sentPieces.findContinuable(to, want.previous);
    const needsFullState = continued === undefined;
    const announcement = needsFullState ? purgeAnnouncement(database) : [];

    // A peer that is told of purged tombstones may delete rows that the snapshot lacks. A row that this disk has lost
    // would then be lost there too, so the rows are verified once per snapshot.
    const hasPurgedTombstones = announcement.length > 0;
    const mustVerify = hasPurgedTombstones && !this.#verifiedPeers.has(to);
    if (mustVerify && !database.merges.hasAllRows()) return [event({ kind: "rows-missing", peer: to })];

    const rows = this.#readRows(want);
    const isLastPiece = rows.next.length === 0;
    if (isLastPiece) this.forgetPeer(to);
    else if (mustVerify) this.#verifiedPeers.add(to);
    // Purging pauses until the last piece, because it would force the peer to restart its merge.
    this.#tombstoneGc.noteRead(to, isLastPiece, now);

    const piece = this.#buildPiece(rows, continued);
    if (!isLastPiece) this.#sentPieces.remember(to, this.#pieceCount);
    return [...announcement, piece].map((frame) => ({ kind: "frame", to, frame }));
  }

  /** Numbers the piece, and adds this replica's state to its rows. */
  #buildPiece(rows: PieceRows, continued: SentPiece | undefined): Frame {
    const state =
      continued === undefined
        ? fullState(this.#database, this.#config)
        : stateSince(this.#database, continued.revision);
    return { kind: "piece", number: ++this.#pieceCount, previous: continued?.number ?? NO_PIECE, ...state, ...rows };
  }

  /** Reads the rows between the cursors `after` and `next`. An empty cursor is the snapshot's start or end. */
  #readRows({ after }: PieceWant): PieceRows {
    const { snapshotBytes } = this.#config.gossip;
    const start = after.length === 0 ? undefined : after;
    const { changes, next = NO_CURSOR } = this.#database.snapshot(start, snapshotBytes);
    return { changes, after, next };
  }

  forgetPeer(peer: NodeId): void {
    this.#verifiedPeers.delete(peer);
    this.#sentPieces.forgetPeer(peer);
  }
}
