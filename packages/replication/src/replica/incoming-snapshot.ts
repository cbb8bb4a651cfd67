/**
 * Tracks a snapshot of a peer's rows while this replica downloads it in pieces, and finds the rows that the peer has
 * deleted. A deletion normally arrives as a tombstone. But suppose that this host was away for a week, during which the
 * peer deleted a row, and later discarded ("purged") its old tombstones. The only sign of the deletion is then that the
 * snapshot lacks the row, so such rows are removed by mark and sweep. The peer reports its latest purge for this.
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
  /** The peer's purge, if it removed tombstones that never arrived here. `planSweep` sets this field. */
  missedPurge: PurgeRecord | undefined;

  constructor(database: DatabasePort, firstPiece: SnapshotPiece) {
    this.#database = database;
    this.progress = new MergeProgress(firstPiece);
  }

  /**
   * Whether the download must restart, because the peer has purged more tombstones since the earlier pieces. Suppose
   * that the first piece brought a row, and the peer then deleted the row and purged its tombstone. No tombstone will
   * arrive, and the sweep will not remove the row either, so this replica would keep it.
   */
  isInvalidatedBy(latestPurge: PurgeAnnouncement | undefined): boolean {
    const purgeAtEarlierPieces = this.progress.senderPurge;
    if (latestPurge === undefined) return false; // The peer has never purged.
    if (purgeAtEarlierPieces === undefined) return true; // It has now purged for the first time.
    // Each purge lists the versions that the peer had at the time. A purge that lists no higher version is not new.
    const isAlreadyKnown = coversHeads(peerVersionsAt(purgeAtEarlierPieces), peerVersionsAt(latestPurge));
    return !isAlreadyKnown;
  }

  /** Marks a piece's rows, so that the sweep keeps them. If the peer has never purged, there will be no sweep. */
  markRows(piece: SnapshotPiece): void {
    if (this.progress.senderPurge !== undefined) this.#database.merges.mark(piece.changes);
  }

  /** Sets `missedPurge` after the last piece, and returns whether a sweep is needed. */
  planSweep(): boolean {
    this.missedPurge = findMissedPurge(this.#database, this.progress);
    return this.missedPurge !== undefined;
  }

  /** Checks the next `rowsMax` local rows, and removes and returns those that the peer has deleted. */
  sweep(missedPurge: PurgeRecord, rowsMax: number): ReturnType<MergesPort["sweep"]> {
    // An unmarked row may simply never have reached the peer. The row counts as deleted only if the peer had its
    // version, and the row is no newer than the peer's newest purged tombstone.
    const { settled: peerVersionsAtPurge, horizon: newestPurgedTimestamp } = missedPurge;
    // A cloned writer (`forks`) has used some version numbers twice. The peer may have had different rows under those
    // numbers, so those versions are not swept.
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
