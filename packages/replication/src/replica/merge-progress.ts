/**
 * Works out which transactions a replica has gained by merging a snapshot of a peer's rows, which arrives in pieces.
 *
 * Each writer (origin) numbers its transactions as versions, and a replica's holdings say which of them it has. If the
 * sender holds versions 1-50, and a row of version 7 could not be written here, the merge has brought 1-6 and 8-50.
 */
import { heldVersions, type Holdings, type OriginId, Ranges } from "@patina/base";
import type { SnapshotPiece } from "@patina/gossip";
import type { PurgeAnnouncement } from "./purge-announcements.js";

export class MergeProgress {
  /** The versions that the senders of all pieces held. */
  coveredVersions: ReadonlyMap<OriginId, Ranges>;
  /**
   * The versions with skipped rows, whose timestamp was too far ahead or which a table rejected. They arrive later
   * through normal replication.
   */
  readonly skippedVersions = new Map<OriginId, Ranges>();

  // `PieceWriter`, which writes the rows, reads the next two fields and sets the third.

  /** The versions that the current sender last reported. */
  senderHoldings: Holdings;
  /** Which records of deleted rows the current sender has purged. Undefined if it has purged none. */
  senderPurge: PurgeAnnouncement | undefined;
  /** Whether the merge has restored rows that were missing from versions which this replica already held. */
  hasRecovered = false;

  // The last two fields are only kept for the merge's result.

  /** The state that the sender reported with the first piece. */
  readonly first: Pick<SnapshotPiece, "holdings" | "dependencies">;
  /** How many local rows were removed because the sender had deleted them. */
  removed = 0;

  constructor({ holdings, dependencies }: SnapshotPiece) {
    this.first = { holdings, dependencies };
    this.coveredVersions = new Map([...holdings].map(([origin, holding]) => [origin, heldVersions(holding)]));
    this.senderHoldings = holdings;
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
