/**
 * Copies changes directly between two open databases, as a restore does when it combines several replicas. Each writer
 * (origin) numbers its transactions (versions). If the source holds versions 1-9 of an origin and the target holds 1-6,
 * versions 7-9 are copied.
 */
import { heldVersions, NO_HOLDING, Ranges } from "@patina/base";
import {
  adoptPurgeRecord,
  applyPurgedDeletions,
  BATCH_BYTES,
  originsWithMissedDeletions,
  purgeRecordOf,
} from "./purged-deletions.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";

export function copyAllChanges(target: ReplicatedDatabase, source: ReplicatedDatabase): void {
  // A deletion is copied as a tombstone, but old tombstones are purged. If version 8 deleted a row and the source has
  // purged that tombstone, copying version 8 deletes nothing, so such deletions need a step of their own.
  const purgeRecord = purgeRecordOf(source);
  const latestPurgedVersions = purgeRecord.heads;
  const hasMissedDeletions = originsWithMissedDeletions(target, latestPurgedVersions).length > 0;
  if (hasMissedDeletions) applyPurgedDeletions(target, source, purgeRecord);
  copyMissingVersions(target, source, () => true);
  if (hasMissedDeletions) adoptPurgeRecord(target, purgeRecord); // The target now lacks the same tombstones.
}

export function copyMissingVersions(
  target: ReplicatedDatabase,
  source: ReplicatedDatabase,
  isWanted: (origin: string) => boolean,
): void {
  const targetHoldings = new Map(target.holdings());
  for (const [origin, sourceHolding] of source.holdings()) {
    if (!isWanted(origin)) continue;
    const targetHolding = targetHoldings.get(origin) ?? NO_HOLDING;
    let missing = heldVersions(sourceHolding).subtract(heldVersions(targetHolding));
    while (!missing.isEmpty) {
      // A version whose rows have all been overwritten has no data left, so the target records only its number.
      const { changes, empty: overwritten } = source.extract(origin, missing, BATCH_BYTES);
      target.apply(changes, overwritten.isEmpty ? [] : [{ origin, versions: overwritten }]);
      const copied = Ranges.from(changes.map(({ version }) => [version, version]));
      missing = missing.subtract(overwritten).subtract(copied);
    }
  }
}
