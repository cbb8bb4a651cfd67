/**
 * Carries old deletions over when one database file (the source) is merged into another (the target). A deletion is
 * normally copied as a tombstone. Once the source has purged the tombstone, the deletion can only be inferred from the
 * row's absence.
 *
 * Each writer (origin) numbers its transactions (versions). A database's `holdings` list the versions that it has.
 */
import { heldVersions, holdsUpTo, NO_HOLDING, type PurgeRecord, Ranges } from "@patina/base";
import { ROWS_AT_ONCE } from "./image-access.js";
import type { ReplicatedDatabase } from "./replicated-database.js";

/** How much a merge reads from the source at a time. */
export const BATCH_BYTES = 1 << 20;

export function purgeRecordOf({ deletions }: ReplicatedDatabase): PurgeRecord {
  return {
    heads: deletions.forgotten(), // Each origin's latest version with a purged tombstone.
    horizon: deletions.horizon, // The latest timestamp of any purged tombstone.
    settled: deletions.settled(), // The versions that the database held in full when it purged.
  };
}

/** If the source has purged an origin's tombstones up to version 8, a target with only 1-6 has missed a deletion. */
export function originsWithMissedDeletions(target: ReplicatedDatabase, purgedUpTo: PurgeRecord["heads"]): string[] {
  const holdings = target.holdings();
  return [...purgedUpTo]
    .filter(([origin, version]) => !holdsUpTo(holdings.get(origin) ?? NO_HOLDING, version))
    .map(([origin]) => origin);
}

/**
 * Removes the rows that the source has deleted but no longer has tombstones for. A row must have been deleted if the
 * source holds the version that wrote it, but lacks the row.
 */
export function applyPurgedDeletions(
  target: ReplicatedDatabase,
  source: ReplicatedDatabase,
  { settled, horizon }: PurgeRecord,
): void {
  // First mark every row that the source still has.
  let after: Uint8Array | undefined;
  do {
    const { changes, next } = source.snapshot(after, BATCH_BYTES);
    target.merges.mark(changes);
    after = next;
  } while (after !== undefined);
  // Then sweep away the unmarked rows, but only of versions that the source had applied when it purged.
  const versions = new Map(
    [...source.holdings()].map(([origin, holding]) => {
      const failedToApply = source.quarantinedIn(origin);
      const heldAtPurge = Ranges.of(1, settled.get(origin) ?? 0);
      return [origin, heldVersions(holding).subtract(failedToApply).intersect(heldAtPurge)];
    }),
  );
  let isDone = false;
  while (!isDone) isDone = target.merges.sweep(versions, horizon, ROWS_AT_ONCE).isDone;
}

/** Records that the target lacks the same tombstones as the source. */
export function adoptPurgeRecord(target: ReplicatedDatabase, purgeRecord: PurgeRecord): void {
  const noFurtherVersions = new Map<string, Ranges>();
  target.merges.finish(noFurtherVersions, purgeRecord);
}
