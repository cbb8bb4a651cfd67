/**
 * Records how far `Merge` has come in reading a peer's snapshot, and which versions (transactions) the pieces cover.
 *
 * An interrupted merge may resume with another peer, so the pieces can have several senders. The snapshot then covers
 * only what all of them held. For example, if the first sender held a writer's versions 1-50 and the second 1-40, this
 * replica may record only 1-40 as held at the end.
 */
import { coversHeads, heldVersions, type Holdings, type OriginId, type PurgeRecord, Ranges } from "@patina/base";
import { NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { PurgeAnnouncement } from "./purge-announcements.js";

export class MergeProgress {
  /** The cursor from which to request the next piece. */
  cursor: Uint8Array = NO_CURSOR;
  /** The sender's state when the first piece was read. */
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
  /** What the sender has announced about its purged tombstones. Undefined if it has purged none. */
  senderPurge: PurgeAnnouncement | undefined;
  /** Whether the merge has brought rows that were missing although their versions were held. */
  hasRecovered = false;
  /** Set after the last piece if the sender has purged deletions that this replica missed. */
  missedPurge: PurgeRecord | undefined;
  /** How many rows have been removed because of `missedPurge`. */
  removed = 0;

  constructor({ holdings, dependencies }: SnapshotPiece) {
    this.first = { holdings, dependencies };
    this.coveredVersions = new Map([...holdings].map(([origin, holding]) => [origin, heldVersions(holding)]));
    this.senderHoldings = holdings;
  }

  /**
   * Whether the sender has purged more tombstones since the earlier pieces. The merge must then restart, because those
   * pieces may contain rows that have since been deleted, and no later piece would bring their tombstones.
   */
  isInvalidatedBy(purge: PurgeAnnouncement | undefined): boolean {
    if (purge === undefined) return false;
    if (this.senderPurge === undefined) return true;
    // `settled` lists the versions that the sender held in full when it purged.
    return !coversHeads(this.senderPurge.settled ?? new Map(), purge.settled ?? new Map());
  }

  /** Adopts the state that a sender has reported, and narrows the covered versions to those that it holds. */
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
