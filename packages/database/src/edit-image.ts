/**
 * The small operations with which the restore procedures create, inspect and correct an image: a database file that no
 * agent has opened yet. Each function stands alone. It takes the file's path, opens the file, and closes it again.
 */
import { hlcFromMs, type RowWrite, type SqlValue } from "@patina/base";
import { PLACEHOLDER_DB_ID, PLACEHOLDER_NODE_ID } from "./adopt-image.ts";
import { type ImageFacts, readFacts } from "./files/image-facts.ts";
import { deletionsLostToFutureRows } from "./files/future-rows.ts";
import { lowerStamps } from "./files/lower-stamps.ts";
import { commitRows, type Editor, withConnection, withDatabase } from "./image-access.ts";
import { trialMigrationError } from "./migration/trial.ts";
import { ReplicatedDatabase } from "./replicated-database.ts";
import { schemaHistory } from "./tables/schema-history.ts";
import { parseSchema } from "./tables/schema.ts";

/** Creates an empty database for the cluster `name`. */
export function createImage(path: string, name: string, schemaSql: string): void {
  new ReplicatedDatabase({
    path,
    cluster: { name, generation: 1 },
    node: PLACEHOLDER_NODE_ID,
    newDbId: () => PLACEHOLDER_DB_ID,
    schemaSql,
  }).close();
}

export function hasAppliedSchema(path: string): boolean {
  return withConnection(path, schemaHistory).length > 0;
}

/** Tests a schema that extends the database's own, without changing anything. Returns undefined if all rows fit. */
export function whyRowsViolateSchema(path: string, sql: string): string | undefined {
  return withConnection(path, (db) => trialMigrationError(db, parseSchema(sql))?.message);
}

/** Describes the image for a manifest. This reads all tables in order to count their rows. */
export function describeImage(path: string): ImageFacts {
  return withConnection(path, (db) => readFacts(db, "with rows counted"));
}

/** Runs an internal query, and returns the rows as arrays. Never pass it a user's SQL. */
export function queryImage(path: string, sql: string): SqlValue[][] {
  return withConnection(path, (db) => db.prepare(sql).raw().all() as SqlValue[][]);
}

/**
 * A host with a wrong clock can write rows with future timestamps, which then win even against later deletions. This
 * returns the deletions that such rows in `path` have overridden. It finds them in `correctlyDatedPath`, which has no
 * future timestamps.
 */
export function deletionsLostToFutureRowsIn(path: string, correctlyDatedPath: string, nowMs: number): RowWrite[] {
  return withConnection(path, (db) =>
    withConnection(correctlyDatedPath, (sound) => deletionsLostToFutureRows(db, sound, hlcFromMs(nowMs))),
  );
}

/**
 * Lowers all future timestamps to just after `wallMs`, and then writes `rows` as `node`. Lowering a timestamp is not
 * recorded as a change, so the result needs a full checkpoint rather than an incremental one.
 */
export function restampImage(path: string, rows: readonly RowWrite[], { node, wallMs }: Editor): void {
  withConnection(path, (db) => lowerStamps(db, hlcFromMs(wallMs)));
  withDatabase(path, (database) => commitRows(database, wallMs, rows), node);
}
