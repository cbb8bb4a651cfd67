/**
 * Merges one database file (an image) into another during a restore, without running an agent on either.
 *
 * Each writer (origin) numbers its transactions (versions). If the source holds versions 1-9 of an origin and the
 * target holds 1-6, the merge copies 7-9. The result cannot be uploaded as an incremental checkpoint.
 */
import { heldVersions, type Hlc, NO_HOLDING, Ranges } from "@patina/base";
import { PLACEHOLDER_NODE_ID } from "./adopt-image.js";
import { queryImage } from "./edit-image.js";
import { readFacts } from "./files/image-facts.js";
import { openImage, ROWS_AT_ONCE, withConnection, withDatabase } from "./image-access.js";
import {
  adoptPurgeRecord,
  applyPurgedDeletions,
  BATCH_BYTES,
  originsWithMissedDeletions,
  purgeRecordOf,
} from "./purged-deletions.js";
import type { ReplicatedDatabase } from "./replicated-database.js";

/** Merges the other database into `path`, with the same result as replication between two agents. */
export function mergeImages(path: string, otherPath: string): void {
  withDatabase(path, (target) => withDatabase(otherPath, (source) => pullInto(target, source)));
  // Opening a file with a schema applies that schema. The other database may have more tables or columns, whose merged
  // rows would otherwise stay hidden.
  const { schema } = withConnection(otherPath, readFacts);
  openImage(path, PLACEHOLDER_NODE_ID, schema.sql).close();
}

/** Gives `target` all changes that only `source` has, including deletions whose tombstones `source` has purged. */
function pullInto(target: ReplicatedDatabase, source: ReplicatedDatabase): void {
  // A deletion is copied as a tombstone, but old tombstones are purged. If version 8 deleted a row and the source has
  // purged that tombstone, copying version 8 deletes nothing, so such deletions need a step of their own.
  const purgeRecord = purgeRecordOf(source);
  const hasMissedPurgedDeletions = originsWithMissedDeletions(target, purgeRecord.heads).length > 0;
  if (hasMissedPurgedDeletions) applyPurgedDeletions(target, source, purgeRecord);
  pullVersions(target, source, () => true);
  if (hasMissedPurgedDeletions) adoptPurgeRecord(target, purgeRecord);
  eraseDroppedData(target);
}

/**
 * Copies the changes of selected origins from the other database. `admits` selects them, given each origin's latest
 * timestamp. An origin is skipped if the other database has purged one of its deletions that `path` has not received.
 */
export function mergeOrigins(path: string, otherPath: string, admits: (origin: string, hlc: Hlc) => boolean): void {
  const rows = queryImage(otherPath, "SELECT origin, CAST(hlc AS TEXT) FROM _patina_origins") as [string, string][];
  const admitted = new Set(rows.flatMap(([origin, hlc]) => (admits(origin, BigInt(hlc)) ? origin : [])));
  const pull = (target: ReplicatedDatabase, source: ReplicatedDatabase): void => {
    const latestPurgedVersions = source.deletions.forgotten();
    for (const origin of originsWithMissedDeletions(target, latestPurgedVersions)) admitted.delete(origin);
    pullVersions(target, source, (origin) => admitted.has(origin));
    eraseDroppedData(target);
  };
  withDatabase(path, (target) => withDatabase(otherPath, (source) => pull(target, source)));
}

/** Applies the versions (transactions) that `source` has and `target` lacks, for each wanted origin (writer). */
function pullVersions(
  target: ReplicatedDatabase,
  source: ReplicatedDatabase,
  isWanted: (origin: string) => boolean,
): void {
  const targetHoldings = new Map(target.holdings());
  for (const [origin, holding] of source.holdings()) {
    if (!isWanted(origin)) continue;
    let missingVersions = heldVersions(holding).subtract(heldVersions(targetHoldings.get(origin) ?? NO_HOLDING));
    while (!missingVersions.isEmpty) {
      // Each round copies one batch. `empty` are the versions whose rows have all been overwritten.
      const { changes, empty } = source.extract(origin, missingVersions, BATCH_BYTES);
      target.apply(changes, empty.isEmpty ? [] : [{ origin, versions: empty }]);
      const copiedVersions = Ranges.from(changes.map(({ version }) => [version, version]));
      missingVersions = missingVersions.subtract(empty).subtract(copiedVersions);
    }
  }
}

/** Erases the data of dropped tables and columns, one batch at a time. */
function eraseDroppedData(target: ReplicatedDatabase): void {
  while (target.schemas.isErasing) target.maintain(ROWS_AT_ONCE);
}
