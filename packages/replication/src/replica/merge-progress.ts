/**
 * Holds the state of a merge, in which a replica copies a snapshot of a peer's rows, piece by piece. Its main job is to
 * work out which transactions the replica has gained.
 *
 * Each writer (origin) numbers its transactions as versions, and a replica's holdings list the versions that it has. If
 * the sender holds versions 1-50, and a row of version 7 could not be written here, the merge has brought 1-6 and 8-50.
 */
import { heldVersions, type Holdings, type OriginId, Ranges } from "@patina/base";
import type { SnapshotPiece } from "@patina/gossip";
import type { PurgeAnnouncement } from "./purge-announcements.js";

export class MergeProgress {
  /** The versions that the snapshot covers: those that its sender held. */
  coveredVersions: ReadonlyMap<OriginId, Ranges>;
  /**
   * The versions of which a row was skipped, because it was dated too far ahead or its table rejected it. Normal
   * replication fetches these versions later.
   */
  readonly skippedVersions = new Map<OriginId, Ranges>();
  /** The versions that the current sender last reported. */
  senderHoldings: Holdings;
  /** Which tombstones (records of deleted rows) the current sender has purged. Undefined if it has purged none. */
  senderPurge: PurgeAnnouncement | undefined;
  /** Set by the caller if the merge has brought a row that was missing although its version was already held. */
  hasRecovered = false;
  /** The versions that the sender held (`holdings`) and needed (`dependencies`) at the first piece. */
  readonly first: Pick<SnapshotPiece, "holdings" | "dependencies">;
  /** The caller's count of the local rows that it has removed because the sender had deleted them. */
  removed = 0;

  constructor({ holdings, dependencies }: SnapshotPiece) {
    this.first = { holdings, dependencies };
    this.coveredVersions = new Map([...holdings].map(([origin, holding]) => [origin, heldVersions(holding)]));
    this.senderHoldings = holdings;
  }

  /**
   * Records the state that a sender has reported. An interrupted merge may resume with another sender, and then covers
   * only the versions that both senders held. If the first held 1-50 and the second holds 1-40, only 1-40 are covered.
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

  /** Returns the versions that the merge has brought in full: those that are covered and were not skipped. */
  mergedVersions(): Map<OriginId, Ranges> {
    const merged = new Map<OriginId, Ranges>();
    for (const [origin, versions] of this.coveredVersions)
      merged.set(origin, versions.subtract(this.skippedVersions.get(origin) ?? Ranges.empty));
    return merged;
  }
}
