/**
 * Limits the size of a new schema, and of a single schema change. Every member adopts a schema in one transaction on
 * its main thread, so these limits bound the time for which it cannot serve requests. A cluster that already exceeds a
 * limit keeps its schema, and may change it as long as it does not grow.
 */
import { AppError } from "@patina/base";
import { isWord, statementsOf, tokenize } from "../sql/tokens.ts";
import { defaultDatabaseLimits, NAME_BYTES_MAX } from "../sqlite/limits.ts";
import type { Schema } from "./schema.ts";
import { isAnnotation, type SchemaPlan } from "./schema-plan.ts";

export const schemaLimits = {
  tablesMax: 1024,
  indexesAndViewsMax: 2048,
  /**
   * Limits the number of added and removed columns, multiplied by the number of tables. SQLite rereads the whole schema
   * for each changed column.
   */
  columnChangesTimesTablesMax: 50_000,
  /** A schema is replicated as one row. */
  textBytesMax: defaultDatabaseLimits.rowBytesMax,
  nameBytesMax: NAME_BYTES_MAX,
} as const;

/**
 * Throws `schema-too-large` if the new schema `sql` exceeds a limit. The second argument is the current schema.
 * Statements are counted without compiling them, so that a schema of any size is refused at once.
 */
export function assertSchemaSize(sql: string, { tables, indexes, views }: Schema): void {
  const { tablesMax, indexesAndViewsMax, textBytesMax } = schemaLimits;
  refuseBeyond(Buffer.byteLength(sql), textBytesMax, "bytes", "Shorten it, for example by its comments.");
  // A statement's second token is its kind, as in CREATE TABLE.
  const kinds = statementsOf(tokenize(sql)).map(([, kind]) => kind);
  const count = (...words: string[]): number => kinds.filter((kind) => isWord(kind, ...words)).length;
  refuseBeyond(
    count("TABLE"),
    Math.max(tablesMax, tables.length),
    "tables",
    "Keep rows of one shape in one table, with a column that tells them apart.",
  );
  refuseBeyond(
    count("INDEX", "VIEW"),
    Math.max(indexesAndViewsMax, indexes.length + views.length),
    "indexes and views",
    "Remove those that no query needs.",
  );
}

/** Throws `schema-too-large`. */
export function assertChangeSize({ adds, removes }: SchemaPlan, { tables }: Schema): void {
  // A plan lists a new column as "column table.name", and a removed one as "table.name".
  const added = adds.filter((what) => what.startsWith("column "));
  const removed = removes.filter((name) => name.includes(".") && !isAnnotation(name));
  const limit = Math.floor(schemaLimits.columnChangesTimesTablesMax / tables.length);
  refuseBeyond(
    added.length + removed.length,
    limit,
    `changed columns among ${tables.length} tables`,
    "Apply it in several steps.",
  );
}

function refuseBeyond(count: number, limit: number, what: string, hint: string): void {
  if (count <= limit) return;
  throw new AppError("schema-too-large", `the schema has ${count} ${what}; at most ${limit} are allowed`, { hint });
}
