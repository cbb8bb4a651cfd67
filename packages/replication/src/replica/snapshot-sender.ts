/**
 * Sends a snapshot of all rows to a peer, which requests one piece at a time.
 *
 * Besides the rows, the peer needs this replica's state: which versions it holds, and which tombstones it has purged.
 * The first piece carries the full state. The state is large, so a later piece normally builds on the previous piece,
 * and carries only the changes to the state.
 */
import { type Heads, type NodeId, type Now, truncateToMaxGaps } from "@patina/base";
import { type Frame, NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import { appliedHoldings, latestVersion, missingDependencies } from "./held.ts";
import type { SenderState } from "./incoming-snapshot.ts";
import { NO_PREVIOUS_PIECE } from "./merge.ts";
import { purgeFrames } from "./purge-announcements.ts";
import { event, type ReplicaEffect } from "./replica-effect.ts";
import type { TombstoneGc } from "./tombstone-gc.ts";

type PieceWant = Extract<Frame, { kind: "piece-want" }>;

type PieceRows = Pick<SnapshotPiece, "changes" | "after" | "next">;

/** The last piece that a peer was sent, and this replica's state at that time. */
interface SentPiece {
  readonly number: number;
  readonly revision: number;
  readonly purged: Heads;
}

export class SnapshotSender {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #tombstoneGc: TombstoneGc;
  /** The peers for whose current snapshot this replica has already verified that its disk has lost no rows. */
  readonly #verifiedPeers = new Set<NodeId>();
  readonly #lastSentPieces = new Map<NodeId, SentPiece>();
  #pieceCount = 0;

  constructor(database: DatabasePort, config: AgentConfig, tombstoneGc: TombstoneGc) {
    this.#database = database;
    this.#config = config;
    this.#tombstoneGc = tombstoneGc;
  }

  /** Returns the frames for the requested piece, or only a `rows-missing` event if this disk has lost rows. */
  sendPiece(to: NodeId, want: PieceWant, now: Now): ReplicaEffect[] {
    const database = this.#database;
    const basePiece = this.#findContinuable(to, want.previous);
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
    this.#tombstoneGc.pauseUntilLastPiece(to, isLastPiece, now);

    const piece = this.#buildPiece(rows, basePiece);
    if (!isLastPiece) this.#rememberSent(to, this.#pieceCount);
    return [...announcement, piece].map((frame) => ({ kind: "frame", to, frame }));
  }

  /**
   * Returns the piece on which the next piece can build. Returns undefined if the full state must be sent, because the
   * peer has not received the last piece, or more tombstones have been purged since.
   */
  #findContinuable(peer: NodeId, lastReceivedByPeer: number): SentPiece | undefined {
    const sent = this.#lastSentPieces.get(peer);
    if (sent?.number !== lastReceivedByPeer) return undefined;
    // `latestPurgedVersions` returns the same map object until more tombstones are purged.
    return sent.purged === this.#database.deletions.latestPurgedVersions() ? sent : undefined;
  }

  #rememberSent(peer: NodeId, number: number): void {
    const { held, deletions } = this.#database;
    this.#lastSentPieces.set(peer, { number, revision: held.revision, purged: deletions.latestPurgedVersions() });
  }

  /** Numbers the piece, and adds this replica's state to its rows. */
  #buildPiece(rows: PieceRows, basePiece: SentPiece | undefined): Frame {
    const state =
      basePiece === undefined
        ? fullState(this.#database, this.#config)
        : stateSince(this.#database, basePiece.revision);
    return {
      kind: "piece",
      number: ++this.#pieceCount,
      previous: basePiece?.number ?? NO_PREVIOUS_PIECE,
      ...state,
      ...rows,
    };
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
    this.#lastSentPieces.delete(peer);
  }
}

/** Returns the state for the first piece. The holdings are cut off after `spansMax` gaps, the most a peer accepts. */
function fullState(database: DatabasePort, config: AgentConfig): SenderState {
  const holdings = truncateToMaxGaps(appliedHoldings(database), config.gossip.spansMax);
  return { holdings, dependencies: database.dependencies() };
}

/** Returns the state for a later piece. `revision` is the database's change counter at the previous piece. */
function stateSince(database: DatabasePort, revision: number): SenderState {
  // Every version since the previous piece is a dependency, because it may have overwritten a row not yet copied.
  const changedWriters = database.held.changedSince(revision);
  const newVersions = changedWriters.map((writer) => [writer, latestVersion(database, writer)] as const);
  // If this replica is itself still waiting for versions to become consistent, the peer needs those as well.
  return { holdings: new Map(), dependencies: new Map([...newVersions, ...missingDependencies(database)]) };
}

/**
 * Returns the frames that say how far this replica has purged its tombstones. The peer needs them if it has a row that
 * the snapshot lacks: that row was either deleted here, or has never arrived here.
 */
function purgeAnnouncement({ deletions }: DatabasePort): Frame[] {
  const lastPurgedVersions = deletions.latestPurgedVersions();
  if (lastPurgedVersions.size === 0) return [];
  // The peer keeps a row that is newer than every purged tombstone, because none of them can have deleted the row.
  const newestPurgedTimestamp = deletions.horizon;
  // The peer also keeps a row whose version had not arrived here by the time of the purge.
  const versionsHeldAtPurge = deletions.versionsHeldAtPurge();
  return [...purgeFrames(lastPurgedVersions, newestPurgedTimestamp), { kind: "settled", heads: versionsHeldAtPurge }];
}
