/**
 * Turns a downloaded checkpoint into a database that an agent can start from. A checkpoint consists of an image (a full
 * copy of the SQLite file) and the deltas (files of later changes) that were taken after it. The deltas are applied,
 * and the result is checked against the expected digest, the sum of the hashes that are stored with the rows.
 */
import { AppError, type Hlc } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { storedHashesAddUp } from "./check/scrub.ts";
import { readDelta } from "./files/delta.ts";
import { OWN_TABLES } from "./files/image-facts.ts";
import { suspectTables } from "./key-repair/suspect-tables.ts";
import { Digest, sumText } from "./log/digest.ts";
import { readMeta, rowsTable, writeMeta } from "./tables/layout.ts";
import { SYSTEM_TABLES } from "./tables/system-tables.ts";
import { FROM_CHECKPOINT } from "./deletions.ts";
import { ReplicatedDatabase } from "./replicated-database.ts";
import { assertClusterAndDigest, assertRowsMatchDigest, corruptionAsDamage, damaged, inImage } from "./image-checks.ts";

interface DeltaToApply {
  readonly path: string;
  readonly digest: string;
  readonly schemaSql?: string;
  /**
   * The digest of each table, for a delta that a release up to 0.7.0 has taken. Its total digest may include a table
   * that equal keys had damaged. The restore does not reproduce that damage, and then compares only the other tables.
   */
  readonly earlierTables?: Readonly<Record<string, { readonly digest: string }>> | undefined;
}

export interface AdoptImage {
  readonly cluster: string;
  /** The digest of the image. */
  readonly digest: string;
  /**
   * The deltas to apply, in order. Each has the digest to expect afterwards, and the schema of the agent that took it.
   */
  readonly deltas?: readonly DeltaToApply[];
  /** Set if `scrubImage` has already verified this exact file, so that its rows need not be hashed again. */
  readonly isScrubbed?: boolean;
  /** The cluster's generation, a number that rises whenever an operator restores the cluster. */
  readonly generation: number;
  /**
   * The timestamp that all changes of the new generation must exceed. Set it if this restore starts the generation, and
   * omit it if the replica joins an existing generation.
   */
  readonly floor?: Hlc;
}

/** Placeholder ids for opening an image. The database gets its real ids when an agent opens it. */
export const PLACEHOLDER_NODE_ID = "0".repeat(32);
export const PLACEHOLDER_DB_ID = "0".repeat(16);
const ERASED_AT_ONCE = 5000;

/**
 * Modifies the image in place. Throws `checkpoint-damaged` if the file, its rows or its digest are wrong, and the
 * caller must then discard the file. The error's detail `part` is 0 for the image, 1 for the first delta, and so on.
 */
export function adoptImage(imagePath: string, options: AdoptImage): void {
  try {
    applyAndVerify(imagePath, options);
  } catch (thrown) {
    throw corruptionAsDamage(thrown);
  }
}

function applyAndVerify(imagePath: string, options: AdoptImage): void {
  const { cluster, digest, deltas = [] } = options;
  // This check is quick, because it compares only the digest that the file has recorded, and reads no rows.
  inImage(imagePath, (image) => assertClusterAndDigest(image, { cluster, digest }));
  // Opening the image as a database also creates any missing system tables, so it may be needed even without deltas.
  const mustOpen = deltas.length > 0 || lacksSystemTables(imagePath);
  const finalDigest = mustOpen ? openAndApplyDeltas(imagePath, options, deltas) : digest;
  extendSchema(imagePath, options);
  inImage(imagePath, (image) => {
    assertClusterAndDigest(image, { cluster, digest: finalDigest });
    // Hashing every row again is slow. It is unnecessary if the image's rows are already verified, because the deltas'
    // rows were hashed as they were applied. It is then enough that the stored hashes add up to the digest.
    if (options.isScrubbed !== true || !storedHashesAddUp(image, new Digest(image))) assertRowsMatchDigest(image);
    recordGeneration(image, options);
  });
}

/** Whether any system table is missing, as it can be in an image from an earlier release. */
function lacksSystemTables(imagePath: string): boolean {
  const names = inImage(imagePath, (image) => image.prepare("SELECT name FROM sqlite_schema").pluck().all());
  return SYSTEM_TABLES.some(({ name }) => !names.includes(rowsTable(name)));
}

function schemaIn(imagePath: string): string {
  return inImage(imagePath, (image) => readMeta(image, "schema") ?? "");
}

/** Opens the image as a database. As a side effect, the image adopts `schemaSql` if that extends its own schema. */
function openWith(imagePath: string, { cluster: name, generation }: AdoptImage, schemaSql: string): ReplicatedDatabase {
  return new ReplicatedDatabase({
    path: imagePath,
    cluster: { name, generation },
    node: PLACEHOLDER_NODE_ID,
    newDbId: () => PLACEHOLDER_DB_ID,
    schemaSql,
  });
}

/**
 * Gives the image each delta's schema, if that schema extends the image's schema.
 *
 * Suppose that an operator added a table to the agents' schema files after the image was taken. Schema files are not
 * replicated, so the deltas have the table's rows, but only their `schemaSql` has its definition. Without this step,
 * the rows would be restored but stay invisible.
 */
function extendSchema(imagePath: string, options: AdoptImage): void {
  const deltaSchemas = options.deltas?.flatMap(({ schemaSql }) => schemaSql ?? []) ?? [];
  // Members with different schema files may take turns writing deltas. Each distinct schema is tried once, in the order
  // of the latest delta that names it: A, B, A becomes B, A.
  const distinctSchemas = [...new Set(deltaSchemas.toReversed())].toReversed();
  for (const sql of distinctSchemas) if (sql !== schemaIn(imagePath)) openWith(imagePath, options, sql).close();
}

/** Returns the digest of the result. */
function openAndApplyDeltas(imagePath: string, options: AdoptImage, deltas: readonly DeltaToApply[]): string {
  const database = openWith(imagePath, options, schemaIn(imagePath));
  try {
    for (const [index, { path, digest, earlierTables }] of deltas.entries()) {
      const part = index + 1;
      try {
        for (const { changes, empties } of readDelta(path)) database.apply(changes, empties);
      } catch (thrown) {
        const isDamage = thrown instanceof AppError && thrown.code === "checkpoint-damaged";
        throw isDamage ? damaged(thrown.message, part) : thrown;
      }
      // A delta may drop tables or columns. The expected digest excludes their data, so finish erasing that data first.
      while (database.schemas.isErasing) database.maintain(ERASED_AT_ONCE);
      const actualDigest = database.digest();
      if (actualDigest !== digest && !differsOnlyByEqualKeys(imagePath, database, earlierTables))
        throw damaged(`its rows do not follow from the checkpoint before: digest ${actualDigest}, not ${digest}`, part);
    }
    database.makeDurable();
    return database.digest();
  } finally {
    database.close();
  }
}

function differsOnlyByEqualKeys(
  imagePath: string,
  database: ReplicatedDatabase,
  expected: DeltaToApply["earlierTables"],
): boolean {
  if (expected === undefined) return false;
  const suspects = inImage(imagePath, suspectTables);
  const actual = database.tableDigests();
  const differing = Object.entries(expected).filter(
    ([name, { digest }]) => !OWN_TABLES.includes(name) && digest !== (actual[name] ?? sumText(0n)),
  );
  // No table's digest need differ. The damage may cancel out between a table's buckets, and the manifest has no digest
  // for a table that its agent's schema lacked.
  return suspects.size > 0 && differing.every(([name]) => suspects.has(name));
}

/** Replaces the floor of an image that was adopted before its restore was committed, and has had no write since. */
export function setFloor(imagePath: string, floor: Hlc): void {
  inImage(imagePath, (image) => writeMeta(image, "floor", String(floor)));
}

/** Removes the placeholder ids, and records the generation. */
function recordGeneration(image: Database, { generation, floor }: AdoptImage): void {
  image.transaction(() => {
    image.prepare("DELETE FROM _patina_meta WHERE key IN ('node', 'db')").run();
    writeMeta(image, "generation", String(generation));
    // Mark the database as restored. The mark has no value, and stays until the replica has caught up with all members.
    writeMeta(image, FROM_CHECKPOINT, "");
    if (floor === undefined) return;
    // A member that missed the restore may still send the writes that the restore has reverted. Two records let the
    // replica reject those writes: the floor, and the last valid transaction (`head`) of each writer in the checkpoint.
    writeMeta(image, "floor", String(floor));
    image.exec("INSERT OR REPLACE INTO _patina_closed SELECT idx, head FROM _patina_origins");
  })();
}
