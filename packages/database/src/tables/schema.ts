/**
 * Parses and validates a schema, the SQL text that defines the tables that a cluster replicates. SQLite itself compiles
 * the text in a scratch database, and the result is read back through pragmas, so Patina and SQLite always agree on its
 * meaning.
 *
 * Features that would keep replicas from converging are rejected: foreign keys, unique indexes other than the primary
 * key, and defaults that differ between nodes. So is NOT NULL without a default, because a peer that lacks the column
 * writes rows without it.
 *
 * Comments above a CREATE TABLE, called annotations, name the columns with each row's app and owner, or declare that
 * the rows are machines:
 *
 *   -- @machines
 *   -- @app app_id
 *   -- @owner worker_id
 *   CREATE TABLE machines (…)
 */
import { createHash } from "node:crypto";
import { must, type SqlValue } from "@patina/base";
import { Database } from "@patina/sqlite";
import { withErrorPosition } from "../sql/error-position.ts";
import { statementsOf, tokenize } from "../sql/tokens.ts";
import { classifyStatement, executeSchemaSql, type SchemaAuthor } from "./schema-statement.ts";
import { readTable, type TableSchema } from "./table-schema.ts";

export interface NamedStatement {
  readonly name: string;
  readonly sql: string;
}

export interface Schema {
  readonly sql: string;
  /** SHA-256 of the text, 64 hex digits. */
  readonly hash: string;
  readonly tables: readonly TableSchema[];
  readonly indexes: readonly (NamedStatement & { readonly table: string })[];
  readonly views: readonly NamedStatement[];
}

/** How many compiled schemas are cached. The same few are needed repeatedly at startup, and for every delta. */
const COMPILED_MAX = 8;
const compiled = new Map<string, Schema>();

/**
 * Compiles and checks a schema. Throws `schema-invalid` with the broken rule and its place. `isInternal` allows the
 * reserved names of the engine's own tables.
 */
export function parseSchema(sql: string, isInternal = false): Schema {
  return compileCached(sql, isInternal ? "system" : "user");
}

/** Compiles the CREATE TABLE of one of Patina's own tables, which may have a reserved name. */
export function parseSystemTable(sql: string): TableSchema {
  return must(compileCached(sql, "system").tables[0], "a table");
}

function compileCached(sql: string, author: SchemaAuthor): Schema {
  const cacheKey = `${author}:${sql}`;
  const cached = compiled.get(cacheKey);
  if (cached !== undefined) return cached;
  const schema = compileSchema(sql, author);
  const [oldest] = compiled.keys();
  if (compiled.size >= COMPILED_MAX && oldest !== undefined) compiled.delete(oldest);
  compiled.set(cacheKey, schema);
  return schema;
}

function compileSchema(sql: string, author: SchemaAuthor): Schema {
  const scratch = new Database(":memory:");
  const defaults = new Map<string, SqlValue>();
  try {
    const statements = statementsOf(tokenize(sql)).map((tokens) =>
      withErrorPosition(sql, tokens, () => classifyStatement(sql, tokens, author)),
    );
    const tables = statements.flatMap((statement) =>
      withErrorPosition(sql, statement.tokens, () => {
        executeSchemaSql(scratch, statement.sql);
        return statement.kind === "TABLE" ? [readTable(scratch, defaults, statement, sql)] : [];
      }),
    );
    const indexed = scratch.prepare("SELECT name, tbl_name FROM sqlite_schema WHERE type = 'index'").raw();
    const tableByIndex = new Map(indexed.all() as [string, string][]);
    return {
      sql,
      hash: createHash("sha256").update(sql).digest("hex"),
      tables,
      indexes: statements
        .filter(({ kind }) => kind === "INDEX")
        .map(({ name, sql: text }) => ({ name, sql: text, table: String(tableByIndex.get(name)) })),
      views: statements.filter(({ kind }) => kind === "VIEW").map(({ name, sql: text }) => ({ name, sql: text })),
    };
  } finally {
    scratch.close();
  }
}
