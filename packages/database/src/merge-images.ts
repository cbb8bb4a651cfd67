/**
 * Merges one database file (an image) into another during a restore, without running an agent on either. The result
 * cannot be uploaded as an incremental checkpoint.
 */
import type { Hlc } from "@patina/base";
import { PLACEHOLDER_NODE_ID } from "./adopt-image.ts";
import { copyAllChanges, copyMissingVersions } from "./copy-changes.ts";
import { queryImage } from "./edit-image.ts";
import { readFacts } from "./files/image-facts.ts";
import { openImage, ROWS_AT_ONCE, withConnection, withDatabase } from "./image-access.ts";
import { originsWithMissedDeletions } from "./purged-deletions.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";

/** Merges everything, with the same result as replication between two agents. */
export function mergeImages(targetPath: string, sourcePath: string): void {
  mergeWith(targetPath, sourcePath, copyAllChanges);
  // The source may have more tables or columns. Give the target the source's schema, so that their data is visible.
  const { schema } = withConnection(sourcePath, readFacts);
  migrateToSchema(targetPath, schema.sql);
}

/** Merges only the changes of the writers (origins) that `admits` selects. */
export function mergeOrigins(
  targetPath: string,
  sourcePath: string,
  admits: (origin: string, latestTimestamp: Hlc) => boolean,
): void {
  const rows = queryImage(sourcePath, "SELECT origin, CAST(hlc AS TEXT) FROM _patina_origins") as [string, string][];
  const admitted = new Set(rows.filter(([origin, hlc]) => admits(origin, BigInt(hlc))).map(([origin]) => origin));
  mergeWith(targetPath, sourcePath, (target, source) => {
    // A deletion is copied as a tombstone, but the source purges old tombstones. If the target lacks a purged deletion,
    // that writer's changes cannot be copied completely, so the writer is skipped.
    const purgedUpTo = source.deletions.latestPurgedVersions();
    for (const origin of originsWithMissedDeletions(target, purgedUpTo)) admitted.delete(origin);
    copyMissingVersions(target, source, (origin) => admitted.has(origin));
  });
}

/** Opens both files, and runs `copyChanges` on them. */
function mergeWith(
  targetPath: string,
  sourcePath: string,
  copyChanges: (target: ReplicatedDatabase, source: ReplicatedDatabase) => void,
): void {
  withDatabase(targetPath, (target) =>
    withDatabase(sourcePath, (source) => {
      copyChanges(target, source);
      // The changes may have dropped tables or columns. Erase their data, one batch at a time.
      while (target.schemas.isErasing) target.maintain(ROWS_AT_ONCE);
    }),
  );
}

/** Migrates the file. Opening a database with a new schema is enough to do that. */
function migrateToSchema(path: string, schemaSql: string): void {
  openImage(path, PLACEHOLDER_NODE_ID, schemaSql).close();
}
