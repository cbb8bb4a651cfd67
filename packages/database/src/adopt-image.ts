/**
 * Turns an image, and the deltas taken after it, into a copy to start from. Its rows and digests are checked before
 * use.
 *
 * A restore opens a new generation with a fence: every origin that the image knows is closed at its last version, and
 * new stamps are above a floor. Later writes of the old generation stay out, even if a member that missed the restore
 * sends them.
 */
import { AppError, type Hlc, messageOf } from "@patina/base";
import { Database } from "@patina/sqlite";
import { scrub, storedHashesAddUp } from "./check/scrub.js";
import { readDelta } from "./files/delta.js";
import { type ImageFacts, readFacts } from "./files/image.js";
import { Digest } from "./log/digest.js";
import { readMeta, rowsTable, writeMeta } from "./tables/layout.js";
import { SYSTEM_TABLES } from "./tables/system-tables.js";
import { FROM_CHECKPOINT } from "./deletions.js";
import { SqliteStore } from "./replicated-database.js";

export interface AdoptImage {
  readonly cluster: string;
  /** The digest of the image. */
  readonly digest: string;
  /** Deltas to apply in order, each with the digest of the state after it, and the schema that its taker used. */
  readonly deltas?: readonly { readonly path: string; readonly digest: string; readonly schemaSql?: string }[];
  /** `scrubImage` has passed this very file, so its rows are not hashed again. */
  readonly isScrubbed?: boolean;
  readonly generation: number;
  /**
   * The least stamp of the generation's changes, given if this restore opens the generation. Without it the copy joins
   * a running generation, and no origin is closed.
   */
  readonly floor?: Hlc;
}

/** A placeholder: the copy gets its node's id when that node opens it. */
export const NOBODY = "0".repeat(32);
export const NO_DB = "0".repeat(16);
const ERASED_AT_ONCE = 5000;

/**
 * Throws `checkpoint-damaged` if the file, its rows or its digest are wrong. Discard the file then. The error's detail `part` is 0
 * for the image, 1 for the first delta, and so on.
 */
export function adoptImage(imagePath: string, adopt: AdoptImage): void {
  const { cluster, digest, deltas = [] } = adopt;
  inImage(imagePath, (image) => checkFacts(image, { cluster, digest }));
  if (deltas.length > 0 || lacksSystemTables(imagePath)) applyDeltas(imagePath, adopt, deltas);
  extendSchema(imagePath, adopt);
  inImage(imagePath, (image) => {
    checkFacts(image, { cluster, digest: deltas.at(-1)?.digest ?? digest });
    // Only the result is checked, since this reads all rows. Wrong rows come from the image: applied rows always match.
    if (adopt.isScrubbed !== true || !storedHashesAddUp(image, new Digest(image))) checkRows(image);
    openGeneration(image, adopt);
  });
}

/** An image of an earlier release gets them when it is opened as a store. */
function lacksSystemTables(imagePath: string): boolean {
  let names: unknown[] = [];
  inImage(imagePath, (image) => (names = image.prepare("SELECT name FROM sqlite_schema").pluck().all()));
  return SYSTEM_TABLES.some(({ name }) => !names.includes(rowsTable(name)));
}

function schemaIn(imagePath: string): string {
  let schemaSql = "";
  inImage(imagePath, (image) => (schemaSql = readMeta(image, "schema") ?? ""));
  return schemaSql;
}

function openWith(imagePath: string, { cluster: name, generation }: AdoptImage, schemaSql: string): SqliteStore {
  return new SqliteStore({
    path: imagePath,
    cluster: { name, generation },
    node: NOBODY,
    newDbId: () => NO_DB,
    schemaSql,
  });
}

/**
 * Schema files are not replicated, so a table that they have added since the base is only known from the deltas' manifests. Without this
 * step, its rows would be restored but hidden. Each schema counts as an agent's files do: only if it adds to the database's own.
 */
function extendSchema(imagePath: string, adopt: AdoptImage): void {
  const named = adopt.deltas?.flatMap(({ schemaSql }) => schemaSql ?? []) ?? [];
  // Members with different files may take turns, so each schema is tried once, in the order of its latest delta.
  const distinct = [...new Set(named.toReversed())].toReversed();
  for (const sql of distinct) if (sql !== schemaIn(imagePath)) openWith(imagePath, adopt, sql).close();
}

function applyDeltas(imagePath: string, adopt: AdoptImage, deltas: AdoptImage["deltas"] & {}): void {
  const store = openWith(imagePath, adopt, schemaIn(imagePath));
  try {
    for (const [index, { path, digest }] of deltas.entries()) {
      try {
        for (const { changes, empties } of readDelta(path)) store.apply(changes, empties);
      } catch (thrown) {
        throw thrown instanceof AppError && thrown.code === "checkpoint-damaged"
          ? damaged(thrown.message, index + 1)
          : thrown;
      }
      while (store.schemas.isErasing) store.maintain(ERASED_AT_ONCE); // The delta's digest was taken after dropped data was erased.
      const found = store.digest();
      if (found !== digest)
        throw damaged(`its rows do not follow from the checkpoint before: digest ${found}, not ${digest}`, index + 1);
    }
    store.makeDurable();
  } finally {
    store.close();
  }
}

function openGeneration(image: Database, { generation, floor }: AdoptImage): void {
  image.transaction(() => {
    image.prepare("DELETE FROM _patina_meta WHERE key IN ('node', 'db')").run();
    writeMeta(image, "generation", String(generation));
    writeMeta(image, FROM_CHECKPOINT, "");
    if (floor === undefined) return;
    writeMeta(image, "floor", String(floor));
    image.exec("INSERT OR REPLACE INTO _patina_closed SELECT idx, head FROM _patina_origins");
  })();
}

function inImage(imagePath: string, work: (image: Database) => void): void {
  let image: Database;
  try {
    image = new Database(imagePath, { fileMustExist: true });
  } catch (cause) {
    throw damaged(`the image does not open: ${messageOf(cause)}`);
  }
  try {
    work(image);
  } finally {
    image.close();
  }
}

function checkFacts(image: Database, expected: { cluster: string; digest: string }): void {
  let facts: ImageFacts;
  try {
    facts = readFacts(image);
  } catch (cause) {
    throw damaged(`the image cannot be read: ${messageOf(cause)}`);
  }
  if (facts.cluster !== expected.cluster) throw damaged(`it is of cluster ${facts.cluster}, not ${expected.cluster}`);
  if (facts.digest !== expected.digest) throw damaged(`its digest is ${facts.digest}, not ${expected.digest}`);
}

function checkRows(image: Database): void {
  const check = image.pragma("quick_check(1)", { simple: true });
  if (check !== "ok") throw damaged(`quick_check says ${String(check)}`);
  const [finding] = scrub(image);
  if (finding === undefined) return;
  throw damaged(`the rows of ${finding.table} (bucket ${finding.bucket}) do not add up to its digest`);
}

function damaged(what: string, part = 0): AppError {
  return new AppError("checkpoint-damaged", what, {
    hint: "Restore from an earlier checkpoint; run `checkpoint verify`.",
    details: { part },
  });
}
