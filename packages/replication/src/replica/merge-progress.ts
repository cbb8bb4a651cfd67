/**
 * Holds the state of a merge, in which this replica catches up by reading a snapshot of all of a peer's rows, piece by
 * piece. `Merge` does the work, and updates these fields.
 *
 * Each writer (origin) numbers its transactions (versions), and a replica's holdings say which of them it has. This
 * class works out which versions the replica may add to its holdings after the last piece.
 */
import { coversHeads, heldVersions, type Holdings, type OriginId, type PurgeRecord, Ranges } from "@patina/base";
import { NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { PurgeAnnouncement } from "./purge-announcements.js";

export class MergeProgress {
  /** The cursor from which to request the next piece. */
  cursor: Uint8Array = NO_CURSOR;
  /** For the merge's result: the versions that the first piece's sender held, and those that its rows depended on. */
  readonly first: Pick<SnapshotPiece, "holdings" | "dependencies">;
  /** The versions that the senders of all pieces held. */
  coveredVersions: ReadonlyMap<OriginId, Ranges>;
  /** The versions that the current sender last reported. */
  senderHoldings: Holdings;
  /**
   * The versions with skipped rows, whose timestamp was too far ahead or which a table rejected. They arrive later
   * through normal replication.
   */
  readonly skippedVersions = new Map<OriginId, Ranges>();
  /** Which tombstones (records of deleted rows) the sender has purged. Undefined if it has purged none. */
  senderPurge: PurgeAnnouncement | undefined;
  /** For the merge's result: whether it has brought rows that this replica lacked, although it held their versions. */
  hasRecovered = false;
  /**
   * Set after the last piece if the sender has purged tombstones that this replica never received. `Merge` then removes
   * the deleted rows, which it recognises by their absence from the snapshot.
   */
  missedPurge: PurgeRecord | undefined;
  /** How many rows have been removed because of `missedPurge`. */
  removed = 0;

  constructor({ holdings, dependencies }: SnapshotPiece) {
    this.first = { holdings, dependencies };
    this.coveredVersions = new Map([...holdings].map(([origin, holding]) => [origin, heldVersions(holding)]));
    this.senderHoldings = holdings;
  }

  /**
   * Whether the merge must restart, because the sender has purged more tombstones. Suppose that the first piece brought
   * a row, which the sender then deleted. With its tombstone purged, this replica would never learn of the deletion.
   */
  isInvalidatedBy(purge: PurgeAnnouncement | undefined): boolean {
    if (purge === undefined) return false;
    if (this.senderPurge === undefined) return true;
    // `settled` has the version that the sender had reached for each writer when it purged. If any of those has risen,
    // this is a later purge.
    const versionsAtKnownPurge = this.senderPurge.settled ?? new Map<OriginId, number>();
    const versionsAtLatestPurge = purge.settled ?? new Map<OriginId, number>();
    return !coversHeads(versionsAtKnownPurge, versionsAtLatestPurge);
  }

  /**
   * Adopts the state that a sender has reported. An interrupted merge may resume with another sender, and then covers
   * only what both held. If the first held a writer's versions 1-50 and the second 1-40, only 1-40 are covered.
   */
  noteSenderState(holdings: Holdings, purge: PurgeAnnouncement | undefined): void {
    const covered = new Map<OriginId, Ranges>();
    for (const [origin, holding] of holdings) {
      const both = heldVersions(holding).intersect(this.coveredVersions.get(origin) ?? Ranges.empty);
      if (!both.isEmpty) covered.set(origin, both);
    }
    this.coveredVersions = covered;
    this.senderHoldings = holdings;
    this.senderPurge = purge;
  }

  noteSkipped(origin: OriginId, version: number): void {
    const earlier = this.skippedVersions.get(origin) ?? Ranges.empty;
    this.skippedVersions.set(origin, Ranges.of(version, version).union(earlier));
  }

  /** The covered versions, without the skipped ones. */
  mergedVersions(): Map<OriginId, Ranges> {
    const merged = new Map<OriginId, Ranges>();
    for (const [origin, versions] of this.coveredVersions)
      merged.set(origin, versions.subtract(this.skippedVersions.get(origin) ?? Ranges.empty));
    return merged;
  }
}
