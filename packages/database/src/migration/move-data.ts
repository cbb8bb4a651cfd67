/**
 * Moves data out of users' tables during a schema migration. This happens when a table or column has to be recreated,
 * or when a dropped name is in use again. For example, if the column `port` is dropped and later added again, the old
 * values are _stale_, and must not appear in the new column.
 *
 * Replicas compare the hashes of their rows, so each row must keep its content and its `clock` (timestamp and hash).
 * The data therefore moves to the two side tables for "unknown" data, which users do not see. One side table stores
 * whole rows, and the other stores the values of single columns.
 */
import { type Hlc, must, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { isSameValue } from "../tables/affinity.ts";
import type { UnknownColumn } from "../rows/unknown-columns.ts";
import { HLC_COLUMN, type Table, type ValueColumn } from "../tables/layout.ts";
import { splitName } from "../rows/dropped-names.ts";
import { encodeKey } from "../rows/row-codec.ts";
import { encodeState } from "../rows/state-codec.ts";
import { eachRow, type TableRows, type UnknownData } from "../rows/rows.ts";
import type { Drop } from "../tables/schema-history.ts";
import { quoteName } from "../sql/tokens.ts";
import { prepareColumnStatements } from "./column-statements.ts";

/** Moves all rows to the side table for rows, and drops the table. */
export function moveTableOut(db: Database, table: Table, { columns: sideColumns, rows: sideRows }: UnknownData): void {
  for (const { keyBytes, values, clock, unknownColumns } of [...eachRow(db, table, sideColumns)]) {
    const rowClock = must(clock, "the clock of a row that the engine wrote");
    sideRows.put(db, table.name, keyBytes, { clock: rowClock, state: encodeState(table, values, unknownColumns) });
    sideColumns.put(db, table.name, keyBytes, []); // These values are now part of the encoded row.
  }
  db.exec(`DROP TABLE ${quoteName(table.rowsTable)}`);
}

/** Moves a column's values to the side table for columns, and drops the column. */
export function moveColumnOut(db: Database, table: Table, name: string, { columns: sideColumns }: UnknownData): void {
  const index = table.values.findIndex((column) => column.name === name);
  const stored = table.values[index];
  // `table.values` omits generated columns, which have no values to keep.
  if (stored !== undefined) {
    const allRows = [...eachRow(db, table, sideColumns)];
    for (const { keyBytes, values, unknownColumns } of allRows) {
      const value = values[index] ?? null;
      if (isSameValue(value, stored.defaultValue)) continue; // An encoded row omits defaults.
      sideColumns.put(db, table.name, keyBytes, withValue(unknownColumns, [name, value]));
    }
  }
  // The name in the SQLite file differs from `name` if the column is hidden: no longer in the schema, but still stored.
  const nameInFile = stored?.column ?? name;
  db.exec(`ALTER TABLE ${quoteName(table.rowsTable)} DROP COLUMN ${quoteName(nameInFile)}`);
}

/**
 * Moves out stale data, which this member may have shown until it learned of a drop. A row is stale if it was written
 * before its table was dropped. A value is stale if it was written before its dropped column was added again.
 */
export function moveStaleDataOut(
  db: Database,
  tables: ReadonlyMap<string, TableRows>,
  unknownData: UnknownData,
  drops: readonly Drop[],
): void {
  // If `machines.port` was dropped at 10:00 and added again at 11:00, values from before 11:00 are stale.
  for (const { name, before: droppedAt, shownFrom: addedAgainAt } of drops) {
    const [table, column] = splitName(name);
    const rows = tables.get(table);
    if (rows === undefined || rows.table.isHidden) continue; // Users cannot see this table anyway.
    if (column === undefined) moveStaleRowsOut(db, rows, droppedAt, unknownData);
    else moveStaleValuesOut(db, rows.table, column, addedAgainAt, unknownData);
  }
}

function moveStaleRowsOut(db: Database, rows: TableRows, droppedAt: Hlc, { rows: sideRows }: UnknownData): void {
  const { table } = rows;
  for (const key of keysBefore(db, table, droppedAt)) {
    const keyBytes = encodeKey(key);
    const { values, clock, unknownColumns } = must(rows.read(key, keyBytes), "a row just found");
    if (clock === undefined) continue; // The row was inserted directly into the file. An integrity check reports it.
    rows.delete(key);
    rows.resetUnknownData(keyBytes);
    sideRows.put(db, table.name, keyBytes, { clock, state: encodeState(table, values, unknownColumns) });
  }
}

function moveStaleValuesOut(
  db: Database,
  table: Table,
  name: string,
  addedAgainAt: Hlc,
  { columns: sideColumns }: UnknownData,
): void {
  const column = table.values.find((it) => it.name === name && !it.isHidden);
  if (column === undefined) return;
  const statements = prepareColumnStatements(db, table, column);
  for (const key of keysBefore(db, table, addedAgainAt, column)) {
    const keyBytes = encodeKey(key);
    const value = statements.read.get(...key) as SqlValue;
    const unknownColumns = sideColumns.read(db, table.name, keyBytes);
    sideColumns.put(db, table.name, keyBytes, withValue(unknownColumns, [name, value]));
    statements.write.run(column.defaultValue, ...key);
  }
}

/** Returns the keys of rows older than `hlc`. If a column is given, rows that have its default value are skipped. */
function keysBefore(db: Database, table: Table, hlc: Hlc, column?: ValueColumn): SqlValue[][] {
  const key = table.key.map(quoteName).join(", ");
  const selectOldRows = `SELECT ${key} FROM ${quoteName(table.rowsTable)} WHERE ${HLC_COLUMN} < ?`;
  if (column === undefined) return db.prepare(selectOldRows).raw().safeIntegers(true).all(hlc) as SqlValue[][];
  const name = quoteName(column.column);
  const value = column.defaultValue;
  // The types are compared too, because SQLite treats 1 and 1.0 as equal, although they give different row hashes.
  const written = db.prepare(`${selectOldRows} AND (${name} IS NOT ? OR typeof(${name}) <> typeof(?))`);
  return written.raw().safeIntegers(true).all(hlc, value, value) as SqlValue[][];
}

/** Returns a row's unknown columns with one value added or replaced, sorted by column name. */
function withValue(unknownColumns: readonly UnknownColumn[], added: UnknownColumn): UnknownColumn[] {
  return [...unknownColumns.filter(([name]) => name !== added[0]), added].sort((a, b) => (a[0] < b[0] ? -1 : 1));
}
