/**
 * The part of `DatabasePort` that copies and compares all rows at once. A replica reads a peer's snapshot when fetching
 * single transactions (versions) would be too slow, or cannot make the two equal.
 */
import type { ApplyOutcome, Change, Heads } from "@patina/base";

export interface SnapshotPort {
  /**
   * Reads one piece of a snapshot, starting at the cursor `after`, or at the beginning if that is invalid. Rows are
   * grouped by the version that wrote them. Together, the pieces contain the effect of every version that was held when
   * the first piece was read, unless a later version has overwritten it. Rejected versions are left out.
   */
  snapshot(
    after: Uint8Array | undefined,
    bytesMax: number,
  ): { readonly changes: readonly Change[]; readonly next: Uint8Array | undefined };
  /**
   * Merges a piece of a peer's snapshot without marking any version as held. `dependencies` are the versions that
   * must arrive too, because they may have overwritten rows at the peer. Rejected changes are not stored, and are
   * returned as `quarantined`.
   */
  join(changes: readonly Change[], dependencies: Heads): ApplyOutcome;
  /**
   * The digest of all rows, as 64 hex digits. Replicas that hold the same versions must have the same digest. It is
   * undefined while the rows may differ for a known reason: a dependency is missing, or a change was rejected.
   */
  comparableDigest(): string | undefined;
  /** Digest of the cluster's data as it is now. */
  digest(): string;
}
