/**
 * Tracks a snapshot of a peer's rows while this replica downloads it in pieces, and finds the rows that the peer has
 * deleted. A deletion normally arrives as a tombstone. If the peer has purged that tombstone, the only sign is that
 * the snapshot lacks the row, so such rows are removed by mark and sweep.
 *
 * For each piece, the caller runs `isInvalidatedBy` and `markRows`. After the last piece, it runs `planSweep`, then
 * `sweep` in batches if that is needed, and finally `recordVersions`.
 */
import { coversHeads, type OriginId, type PurgeRecord } from "@patina/base";
import { NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { DatabasePort, MergesPort } from "../ports.js";
import { MergeProgress } from "./merge-progress.js";
import { findMissedPurge } from "./missed-purge.js";
import type { PurgeAnnouncement } from "./purge-announcements.js";
import { sweepableVersions } from "./sweep-scope.js";

export class IncomingSnapshot {
  readonly #database: DatabasePort;
  /** What the peer has reported, and which transactions (versions) the pieces have brought. */
  readonly progress: MergeProgress;
  /** The cursor from which to request the next piece. */
  cursor: Uint8Array = NO_CURSOR;
  /** Set after the last piece, if the peer has purged tombstones that never arrived here. */
  missedPurge: PurgeRecord | undefined;

  constructor(database: DatabasePort, firstPiece: SnapshotPiece) {
    this.#database = database;
    this.progress = new MergeProgress(firstPiece);
  }

  /**
   * Whether the merge must restart, because the peer has purged more tombstones. Suppose that the first piece brought a
   * row, which the peer then deleted. With its tombstone purged, this replica would never learn of the deletion.
   */
  isInvalidatedBy(latestPurge: PurgeAnnouncement | undefined): boolean {
    // Compare the peer's latest purge with the one that it had reported before this piece.
    const previousPurge = this.progress.senderPurge;
    if (latestPurge === undefined) return false; // The peer has never purged.
    if (previousPurge === undefined) return true; // It has now purged for the first time.
    // Each purge records how many transactions the peer had of each writer. If no number has risen, it is not new.
    const isAlreadyKnown = coversHeads(peerVersionsAt(previousPurge), peerVersionsAt(latestPurge));
    return !isAlreadyKnown;
  }

  /** Protects a piece's rows from the sweep. No sweep can follow if the peer has never purged. */
  markRows(piece: SnapshotPiece): void {
    if (this.progress.senderPurge !== undefined) this.#database.merges.mark(piece.changes);
  }

  /** Called after the last piece. Returns whether a sweep is needed. */
  planSweep(): boolean {
    this.missedPurge = findMissedPurge(this.#database, this.progress);
    return this.missedPurge !== undefined;
  }

  /**
   * Checks the next `rowsMax` local rows, and removes and returns the unmarked ones that the peer has deleted. The
   * caller passes in the `missedPurge` that `planSweep` has found.
   */
  sweep(missedPurge: PurgeRecord, rowsMax: number): ReturnType<MergesPort["sweep"]> {
    // The peer can only have deleted a row that it once had, and that is no newer than its last purged deletion.
    const { settled: peerVersionsAtPurge, horizon: newestPurgedTimestamp } = missedPurge;
    // If a writer's disk was cloned (`forks`), its later versions may differ at the peer, so their rows are kept.
    const versionsThatPeerHad = sweepableVersions(this.progress, peerVersionsAtPurge, this.#database.lineage.forks);
    const batch = this.#database.merges.sweep(versionsThatPeerHad, newestPurgedTimestamp, rowsMax);
    this.progress.removed += batch.rows.length;
    return batch;
  }

  /** Records the merged versions as received, except for those that this database wrote itself. */
  recordVersions(): void {
    const versions = this.progress.mergedVersions();
    versions.delete(this.#database.origin);
    this.#database.merges.finish(versions, this.missedPurge);
  }
}

function peerVersionsAt({ settled }: PurgeAnnouncement): ReadonlyMap<OriginId, number> {
  return settled ?? new Map<OriginId, number>();
}
