/**
 * Sends a snapshot of all rows to a peer, which requests one piece at a time.
 *
 * Besides the rows, the peer needs this replica's state: which transactions it holds, and which tombstones (records of
 * deleted rows) it has purged. The first piece carries the full state. A later piece normally builds on the previous
 * piece, and carries only the changes to the state.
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

/** The value of `previous` in a piece that carries the full state. */
const NO_PIECE = 0;

export class SnapshotSender {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #tombstoneGc: TombstoneGc;
  /** The peers for whose current snapshot this replica has already verified that its disk has lost no rows. */
  readonly #verifiedPeers = new Set<NodeId>();
  readonly #sentPieces: SentPieces;
  #pieceCount = 0;

  constructor(database: DatabasePort, config: AgentConfig, tombstoneGc: TombstoneGc) {
    this.#database = database;
    this.#config = config;
    this.#tombstoneGc = tombstoneGc;
    this.#sentPieces = new SentPieces(database);
  }

  /** Returns the frames for the requested piece, or only a `rows-missing` event if this disk has lost rows. */
  sendPiece(to: NodeId, want: PieceWant, now: Now): ReplicaEffect[] {
    const database = this.#database;
    // Undefined if the request names no piece that this piece can build on.
    const basePiece = this.#sentPieces.findContinuable(to, want.previous);
    const needsFullState = basePiece === undefined;
    const announcement = needsFullState ? purgeAnnouncement(database) : [];

    // A peer that is told of purged tombstones may take any row that the snapshot lacks for deleted. If this disk has
    // lost a row, the peer would delete its good copy too. So verify, once per snapshot, that no row is lost.
    const hasPurgedTombstones = announcement.length > 0;
    const mustVerify = hasPurgedTombstones && !this.#verifiedPeers.has(to);
    if (mustVerify && !database.merges.hasAllRows()) return [event({ kind: "rows-missing", peer: to })];

    const rows = this.#readRows(want);
    const isLastPiece = rows.next.length === 0;
    if (isLastPiece) this.forgetPeer(to);
    else if (mustVerify) this.#verifiedPeers.add(to);
    // Pause purging until the last piece, because a purge would force the peer to start the snapshot again.
    this.#tombstoneGc.pauseUntilLastPiece(to, isLastPiece, now);

    const piece = this.#buildPiece(rows, basePiece);
    if (!isLastPiece) this.#sentPieces.remember(to, this.#pieceCount);
    return [...announcement, piece].map((frame) => ({ kind: "frame", to, frame }));
  }

  /** Numbers the piece, and adds this replica's state to its rows. */
  #buildPiece(rows: PieceRows, basePiece: SentPiece | undefined): Frame {
    const state =
      basePiece === undefined
        ? fullState(this.#database, this.#config)
        : stateSince(this.#database, basePiece.revision);
    return { kind: "piece", number: ++this.#pieceCount, previous: basePiece?.number ?? NO_PIECE, ...state, ...rows };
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
