/**
 * Sends a snapshot of all rows to a peer, which merges them into its own. The peer requests one piece at a time.
 *
 * Besides the rows, the peer needs this replica's state: which transactions (versions) it holds, and which tombstones
 * it has purged. The first piece has that state in full. Later pieces are normally continuations, which describe only
 * how the state has changed.
 */
import { type Heads, holdingsWithin, type NodeId, type Now } from "@patina/base";
import { type Frame, NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { appliedIn, latestVersion, missingDependencies } from "./held.js";
import { purgeFrames } from "./purge-announcements.js";
import { event, type ReplicaEffect } from "./replica-effect.js";
import type { TombstoneGc } from "./tombstone-gc.js";

export type PieceWant = Extract<Frame, { kind: "piece-want" }>;

type PieceRows = Pick<SnapshotPiece, "changes" | "after" | "next">;

interface SenderState {
  /** The versions that this replica holds. */
  readonly holdings: SnapshotPiece["holdings"];
  /**
   * The versions that the peer needs in order to be complete. If version 9 overwrote a row of version 5, the snapshot
   * has only the rest of version 5, so the peer needs version 9 too.
   */
  readonly dependencies: SnapshotPiece["dependencies"];
}

/** The last piece that a peer was sent, and this replica's state at that time. */
interface SentPiece {
  readonly number: number;
  /** A counter that increases whenever the held versions change. */
  readonly revision: number;
  /** For each writer, the latest version whose tombstones were purged. */
  readonly purged: Heads;
}

/** The value of `previous` in a piece that is not a continuation. */
const NO_PIECE = 0;

export class SnapshotSender {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #tombstoneGc: TombstoneGc;
  /** The peers for whose current merge this replica has verified that it has lost no rows. */
  readonly #verifiedPeers = new Set<NodeId>();
  readonly #lastSentPieces = new Map<NodeId, SentPiece>();
  #pieceCount = 0;

  constructor(database: DatabasePort, config: AgentConfig, tombstoneGc: TombstoneGc) {
    this.#database = database;
    this.#config = config;
    this.#tombstoneGc = tombstoneGc;
  }

  sendPiece(to: NodeId, want: PieceWant, now: Now): ReplicaEffect[] {
    const database = this.#database;
    const continued = this.#pieceToContinue(to, want);
    const needsFullState = continued === undefined;
    const announcement = needsFullState ? this.#purgeAnnouncement() : [];
    // Without tombstones, the peer deletes rows that the snapshot lacks. Verify once that the disk has not lost any.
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
    if (!isLastPiece) this.#rememberSent(to, this.#pieceCount);
    return [...announcement, piece].map((frame) => ({ kind: "frame", to, frame }));
  }

  /** Numbers the piece, and adds this replica's state to its rows. */
  #buildPiece(rows: PieceRows, continued: SentPiece | undefined): Frame {
    const state = continued === undefined ? this.#fullState() : this.#stateSince(continued);
    return { kind: "piece", number: ++this.#pieceCount, previous: continued?.number ?? NO_PIECE, ...state, ...rows };
  }

  /** Reads the rows between the cursors `after` and `next`. An empty cursor is the snapshot's start or end. */
  #readRows({ after }: PieceWant): PieceRows {
    const { snapshotBytes } = this.#config.gossip;
    const start = after.length === 0 ? undefined : after;
    const { changes, next = NO_CURSOR } = this.#database.snapshot(start, snapshotBytes);
    return { changes, after, next };
  }

  #rememberSent(peer: NodeId, number: number): void {
    const { held, deletions } = this.#database;
    this.#lastSentPieces.set(peer, { number, revision: held.revision, purged: deletions.forgotten() });
  }

  /** The piece that was sent most recently, unless the peer missed it, or more tombstones have been purged since. */
  #pieceToContinue(peer: NodeId, want: PieceWant): SentPiece | undefined {
    const sent = this.#lastSentPieces.get(peer);
    if (sent?.number !== want.previous) return undefined;
    // `forgotten` returns the same map object until more tombstones are purged.
    return sent.purged === this.#database.deletions.forgotten() ? sent : undefined;
  }

  /**
   * Tells the peer which of its rows it may delete if the snapshot lacks them: those from versions that this replica
   * held in full when it purged (`settled`), and no newer than the latest purged tombstone (`horizon`).
   */
  #purgeAnnouncement(): Frame[] {
    const { deletions } = this.#database;
    const purged = deletions.forgotten();
    if (purged.size === 0) return [];
    return [...purgeFrames(purged, deletions.horizon), { kind: "settled", heads: deletions.settled() }];
  }

  #fullState(): SenderState {
    const holdings = holdingsWithin(appliedIn(this.#database), this.#config.gossip.spansMax);
    return { holdings, dependencies: this.#database.dependencies() };
  }

  /** A continuation has no holdings, and lists only the dependencies that are new or are missing here. */
  #stateSince({ revision }: SentPiece): SenderState {
    const database = this.#database;
    // If version 10 has arrived since the last piece, it may have overwritten rows, so the peer now needs it too.
    const changed = database.held.changedSince(revision).map((it) => [it, latestVersion(database, it)] as const);
    return { holdings: new Map(), dependencies: new Map([...changed, ...missingDependencies(database)]) };
  }

  forgetPeer(peer: NodeId): void {
    this.#verifiedPeers.delete(peer);
    this.#lastSentPieces.delete(peer);
  }
}
