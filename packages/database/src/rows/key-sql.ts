/**
 * Writes the SQL that finds or orders rows by their primary key. All such SQL must come from here.
 *
 * A primary key always compares text byte by byte, but its columns may have another collation, as in
 * `k TEXT COLLATE NOCASE, PRIMARY KEY (k COLLATE BINARY)`. A plain `k = ?` would then find both 'a' and 'A', which are
 * two rows, and could not use the key's index.
 */
import { quoteName } from "../sql/tokens.ts";

interface Operands {
  /** The table's name in the statement, if the columns need one. */
  readonly alias?: string;
  /** Returns the SQL for the value that a key column is compared with. By default, it is a `?`. */
  readonly valueFor?: (column: string, position: number) => string;
}

/** The condition that a row has a given key, such as `"id" = ? COLLATE BINARY`. `key` lists the columns' names. */
export function keyEquals(key: readonly string[], operands: Operands = {}): string {
  return key.map((name, i) => `${columnSql(name, operands.alias)} = ${valueSql(name, i, operands)}`).join(" AND ");
}

/** The condition that a row comes after a given key (`>`), or not after it (`<=`), in the order of `keyOrder`. */
export function keyRange(key: readonly string[], operator: ">" | "<=", operands: Operands = {}): string {
  const columns = key.map((name) => columnSql(name, operands.alias));
  // SQLite would scan the whole index if the collation stood beside the columns.
  return `(${columns.join(", ")}) ${operator} (${key.map((name, i) => valueSql(name, i, operands)).join(", ")})`;
}

/** The terms of an ORDER BY or a SELECT DISTINCT, in which no two rows of the table are equal. */
export function keyOrder(key: readonly string[], alias?: string): string {
  return key.map((name) => `${columnSql(name, alias)} COLLATE BINARY`).join(", ");
}

function columnSql(name: string, alias: string | undefined): string {
  return alias === undefined ? quoteName(name) : `${quoteName(alias)}.${quoteName(name)}`;
}

function valueSql(name: string, position: number, { valueFor }: Operands): string {
  return `${valueFor?.(name, position) ?? "?"} COLLATE BINARY`;
}
