/** Lets a schema migration read and write one column of a table row by row, while it moves that column's values. */
import type { SqlValue } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { quoteName } from "../sql/tokens.ts";
import type { Table, ValueColumn } from "../tables/layout.ts";
import { keyEquals } from "../rows/key-sql.ts";

/** The statements that read and write one column by key. They are prepared once, since every row may need them. */
export interface ColumnStatements {
  readonly defaultValue: SqlValue;
  readonly read: PreparedStatement;
  readonly write: PreparedStatement;
}

export function prepareColumnStatements(
  db: Database,
  table: Table,
  { column, defaultValue }: ValueColumn,
): ColumnStatements {
  const where = keyEquals(table.key);
  const rows = quoteName(table.rowsTable);
  return {
    defaultValue,
    read: db
      .prepare(`SELECT ${quoteName(column)} FROM ${rows} WHERE ${where}`)
      .pluck()
      .safeIntegers(true),
    write: db.prepare(`UPDATE ${rows} SET ${quoteName(column)} = ? WHERE ${where}`),
  };
}
