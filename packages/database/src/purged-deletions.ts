/**
 * Carries old deletions over when one database file (the source) is merged into another (the target). A deletion is
 * normally copied as a tombstone. Once the source has purged the tombstone, the deletion can only be inferred from the
 * row's absence. To apply such deletions, the caller runs the four steps below in order.
 *
 * Each writer (origin) numbers its transactions (versions). A database's `holdings` list the versions that it has.
 */
import { heldVersions, holdsUpTo, NO_HOLDING, type PurgeRecord, Ranges } from "@patina/base";
import { ROWS_AT_ONCE } from "./image-access.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";

/** How much a merge reads from the source at a time. */
export const BATCH_BYTES = 1 << 20;

/** Step 1: reads what the source remembers about its purges. The examples are for one origin, A. */
export function purgeRecordOf({ deletions }: ReplicatedDatabase): PurgeRecord {
  return {
    heads: deletions.latestPurgedVersions(), // `A: 8` means that A's last purged deletion was in version 8.
    horizon: deletions.horizon, // The latest timestamp of any purged tombstone.
    settled: deletions.versionsHeldAtPurge(), // `A: 10` means that the source had A's versions 1-10 when it purged.
  };
}

/**
 * Step 2: returns the origins with a purged deletion that the target has missed. A target with only A's versions 1-6
 * has missed the deletion in version 8. If the result is empty, steps 3 and 4 are not needed.
 */
export function originsWithMissedDeletions(target: ReplicatedDatabase, purgedUpTo: PurgeRecord["heads"]): string[] {
  const holdings = target.holdings();
  return [...purgedUpTo]
    .filter(([origin, version]) => !holdsUpTo(holdings.get(origin) ?? NO_HOLDING, version))
    .map(([origin]) => origin);
}

/**
 * Step 3: removes the deleted rows from the target. If the target has a row from version 5, and the source has applied
 * version 5 but lacks the row, then the row must have been deleted.
 */
export function applyPurgedDeletions(
  target: ReplicatedDatabase,
  source: ReplicatedDatabase,
  { settled: completeUpToAtPurge, horizon: newestPurgedDeletion }: PurgeRecord,
): void {
  // First mark every row that the source still has.
  let after: Uint8Array | undefined;
  do {
    const { changes, next } = source.snapshot(after, BATCH_BYTES);
    target.merges.mark(changes);
    after = next;
  } while (after !== undefined);
  // Then remove the target's unmarked rows, but only if the source had applied the row's version when it purged: A's
  // 1-10, except for versions that failed to apply. The source may lack any other row because it never stored that row.
  const appliedAtPurge = new Map(
    [...source.holdings()].map(([origin, holding]) => {
      const failedToApply = source.quarantinedIn(origin);
      const heldAtPurge = Ranges.of(1, completeUpToAtPurge.get(origin) ?? 0);
      return [origin, heldVersions(holding).subtract(failedToApply).intersect(heldAtPurge)];
    }),
  );
  // A purged deletion cannot have removed a row that was written later, so the sweep spares such rows.
  let isDone = false;
  while (!isDone) isDone = target.merges.sweep(appliedAtPurge, newestPurgedDeletion, ROWS_AT_ONCE).isDone;
}

/**
 * Step 4: records the source's purges in the target, which now lacks the same tombstones. Call it after copying the
 * missing versions.
 */
export function adoptPurgeRecord(target: ReplicatedDatabase, purgeRecord: PurgeRecord): void {
  const noFurtherVersions = new Map<string, Ranges>(); // `finish` can also mark versions as held, but copying did that.
  target.merges.finish(noFurtherVersions, purgeRecord);
}
