/**
 * Opens an image, which is a restored database file that no agent uses yet, for the functions that edit it during a
 * restore. `withDatabase` is for edits that need timestamps and versions like an agent's writes. `withConnection` is
 * for plain SQL. Both close the file again when the work is done.
 */
import type { RowWrite } from "@patina/base";
import { Database } from "@patina/sqlite";
import { PLACEHOLDER_DB_ID, PLACEHOLDER_NODE_ID } from "./adopt-image.ts";
import { readFacts } from "./files/image-facts.ts";
import { ReplicatedDatabase } from "./replicated-database.ts";
import { rowsTable } from "./tables/layout.ts";

/** The most rows that one transaction on an image handles. */
export const ROWS_AT_ONCE = 5000;

/** The identity and the time under which an edit is written. */
export interface Editor {
  /** A new node id that belongs to no agent. */
  readonly node: string;
  readonly wallMs: number;
}

/** Opens an image for writing. `files` is the SQL text of a schema to start with, by default the image's own. */
export function openImage(path: string, node = PLACEHOLDER_NODE_ID, files?: string, worker = node): ReplicatedDatabase {
  const { cluster: name, generation, schema } = withConnection(path, readFacts);
  const schemaSql = files ?? schema.sql;
  return new ReplicatedDatabase({
    path,
    cluster: { name, generation },
    node,
    worker,
    newDbId: () => PLACEHOLDER_DB_ID,
    schemaSql,
  });
}

/** Opens the image as the replica of `node` and its `worker`, runs `work`, and syncs its writes to disk. */
export function withDatabase<T>(
  path: string,
  work: (database: ReplicatedDatabase) => T,
  node = PLACEHOLDER_NODE_ID,
  worker = node,
): T {
  const database = openImage(path, node, undefined, worker);
  try {
    const result = work(database);
    database.makeDurable();
    return result;
  } finally {
    database.close();
  }
}

export function withConnection<T>(path: string, work: (db: Database) => T): T {
  const db = new Database(path, { fileMustExist: true });
  try {
    return work(db);
  } finally {
    db.close();
  }
}

/** Commits the rows in as many transactions as they need. Throws the error of the first that is rejected. */
export function commitRows(database: ReplicatedDatabase, wallMs: number, rows: readonly RowWrite[]): void {
  for (let at = 0; at < rows.length; at += ROWS_AT_ONCE) {
    const [outcome] = database.commit([{ kind: "rows", rows: rows.slice(at, at + ROWS_AT_ONCE) }], wallMs);
    if (outcome?.ok === false) throw outcome.error;
  }
}

/** Returns a deletion for each row whose key satisfies `shouldDelete`. The table must have a single key column. */
export function deletionsWhere(
  database: ReplicatedDatabase,
  table: string,
  keyColumn: string,
  shouldDelete: (key: string) => boolean,
): RowWrite[] {
  const keys = database.read(`SELECT ${keyColumn} FROM ${rowsTable(table)}`).map(([key]) => String(key));
  return keys.filter(shouldDelete).map((key) => ({ table, values: { [keyColumn]: key }, deleted: true }));
}
