/**
 * Describes one table of a schema, and rejects it if it could not be replicated. `parseSchema` calls `readTable` after
 * it has run the CREATE TABLE in a scratch database. Most facts come from SQLite's pragmas, and the rest from the text.
 */
import type { Database } from "@patina/sqlite";
import { isWord, quoteName } from "../sql/tokens.ts";
import { readAnnotations } from "./annotations.ts";
import { type Column, type ColumnInfo, readColumn, type TableContext } from "./column-schema.ts";
import { splitColumnList, tableOptions } from "./create-table-text.ts";
import { type CreateStatement, schemaError } from "./schema-statement.ts";

export interface TableSchema {
  readonly name: string;
  readonly createSql: string;
  readonly columns: readonly Column[];
  /** The columns of the primary key, in key order. */
  readonly key: readonly string[];
  /** The key is the rowid, which SQLite generates for a row that is written without one. */
  readonly isRowidKey: boolean;
  /** The table's options as SQL: `STRICT`, `WITHOUT ROWID`, both or neither. */
  readonly options: string;
  /** The table's own CHECKs in one text. Members must agree on them. */
  readonly checks: string;
  /** The column with the row's app, from `-- @app`. */
  readonly appColumn: string | undefined;
  /** The column with the worker that owns the row, from `-- @owner`. Only that worker may write the row. */
  readonly ownerColumn: string | undefined;
  /**
   * Whether `-- @machines` marks the table's rows as machines (app instances). If no table has the mark, all tables
   * with an `appColumn` hold machines. Earlier releases ignore the mark as an ordinary comment.
   */
  readonly isOfMachines: boolean;
}

/** A row of SQLite's `PRAGMA index_list`. `origin` is "pk" for the index of the primary key. */
interface IndexInfo {
  name: string;
  origin: string;
  unique: number;
}

/** `sql` is the text of the whole schema, and `defaults` is a cache of evaluated defaults that its tables share. */
export function readTable(
  scratch: Database,
  defaults: TableContext["defaults"],
  statement: CreateStatement,
  sql: string,
): TableSchema {
  const { name } = statement;
  const table = quoteName(name);
  const infos = scratch.pragma(`table_xinfo(${table})`) as ColumnInfo[];
  if ((scratch.pragma(`foreign_key_list(${table})`) as unknown[]).length > 0) {
    throw schemaError(
      `table ${name} has a foreign key`,
      "A parent row may arrive after its child; drop the constraint.",
    );
  }
  const indexes = scratch.pragma(`index_list(${table})`) as IndexInfo[];
  refuseConstraints(statement, indexes);
  const pkIndex = indexes.find(({ origin }) => origin === "pk");
  refuseCollation(scratch, name, pkIndex?.name);
  const { definitions, checks } = splitColumnList(statement, sql);
  const options = tableOptions(statement);
  // SQLite creates an index for every primary key, except for one that is the rowid.
  const isRowidKey = pkIndex === undefined;
  const context = { scratch, defaults, table: name, isStrict: options.includes("STRICT"), isRowidKey };
  const columns = infos.map((info) => readColumn(context, info, definitions.get(info.name.toLowerCase()) ?? ""));
  const key = infos.filter(({ pk }) => pk > 0).sort((a, b) => a.pk - b.pk);
  if (key.length === 0) throw schemaError(`table ${name} has no primary key`, "Every replicated row needs a key.");
  return {
    name,
    createSql: statement.sql,
    columns,
    key: key.map((info) => info.name),
    isRowidKey,
    options,
    checks,
    ...readAnnotations(sql, statement, columns),
  };
}

function refuseConstraints(statement: CreateStatement, indexes: readonly IndexInfo[]): void {
  const { name } = statement;
  if (indexes.some(({ origin, unique }) => unique === 1 && origin !== "pk")) {
    throw schemaError(
      `table ${name} has a unique constraint`,
      "Uniqueness beside the primary key cannot hold across replicas.",
    );
  }
  if (statement.tokens.some((token) => isWord(token, "AUTOINCREMENT"))) {
    throw schemaError(`table ${name} uses AUTOINCREMENT`, "Two nodes would issue the same number; use a text key.");
  }
  if (statement.tokens.some((token, i) => isWord(token, "ON") && isWord(statement.tokens[i + 1], "CONFLICT"))) {
    throw schemaError(
      `table ${name} says what to do ON CONFLICT`,
      "Put ON CONFLICT in the statements that write to the table instead.",
    );
  }
}

/**
 * Rejects a primary key with a collation. Under NOCASE, for example, SQLite treats 'a' and 'A' as one row, while
 * replication compares bytes and would see two.
 */
function refuseCollation(scratch: Database, table: string, pkIndex: string | undefined): void {
  if (pkIndex === undefined) return;
  const parts = scratch.pragma(`index_xinfo(${quoteName(pkIndex)})`) as { key: number; name: string; coll: string }[];
  const bad = parts.find(({ key, coll }) => key === 1 && coll !== "BINARY");
  if (bad === undefined) return;
  throw schemaError(
    `${table}.${bad.name} is in the primary key with collation ${bad.coll}`,
    "Leave the collation out.",
  );
}
