/**
 * The last step of a schema migration: moves waiting data into the tables and columns that the new schema provides.
 * Data without a place in the schema is called unknown, and waits in side tables. For example, a peer may send a value
 * for `machines.zone` before this member has that column. A row's content, hash and timestamp (`hlc`) stay the same
 * when it moves, so peers notice no difference.
 */
import type { SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { type ColumnStatements, prepareColumnStatements } from "./column-statements.ts";
import type { DroppedNames } from "../rows/dropped-names.ts";
import { isSameSpelling } from "../rows/key-spellings.ts";
import { decodeKey, encodeKey } from "../rows/row-codec.ts";
import { decodeState, isLeftOut } from "../rows/state-codec.ts";
import type { TableRows, UnknownData } from "../rows/rows.ts";
import type { UnknownColumn, UnknownColumns } from "../rows/unknown-columns.ts";
import type { UnknownRows } from "../rows/unknown-rows.ts";
import { isFatal } from "../sqlite/sqlite-error.ts";
import { isSameValue } from "../tables/affinity.ts";

/** Moves in the rows and values that fit these tables. The rest, and all dropped data, stays in the side tables. */
export function moveDataIn(
  db: Database,
  tables: ReadonlyMap<string, TableRows>,
  unknownData: UnknownData,
  dropped: DroppedNames,
): void {
  const { columns: unknownColumns, rows: unknownRows } = unknownData;
  for (const name of unknownRows.tables()) {
    const rows = tables.get(name);
    if (rows !== undefined) moveRowsIn(db, rows, unknownRows, dropped);
  }
  for (const rows of tables.values()) moveValuesIn(db, rows, unknownColumns, dropped);
}

function moveRowsIn(db: Database, rows: TableRows, unknownRows: UnknownRows, dropped: DroppedNames): void {
  const { table } = rows;
  for (const { key, row } of unknownRows.rows(db, table.name)) {
    const keyValues = decodeKey(key, key.length);
    if (keyValues.length !== table.key.length) continue; // The row belongs to a table of this name with another key.
    // The table would convert the key, which the row's hash covers.
    if (!isSameSpelling(encodeKey(rows.storedKey(keyValues)), key)) continue;
    if (dropped.isRowDropped(table.name, row.clock.hlc)) continue; // The row will be erased.
    db.exec("SAVEPOINT take_in");
    try {
      // `putPeerRow` also removes the row from the side table.
      rows.putPeerRow(keyValues, key, decodeState(table, row.state, row.state.length), row.clock);
    } catch (thrown) {
      if (!db.inTransaction || isFatal(thrown)) throw thrown;
      db.exec("ROLLBACK TO take_in"); // A CHECK or a type refuses the row.
    }
    db.exec("RELEASE take_in");
  }
}

function moveValuesIn(db: Database, rows: TableRows, unknownColumns: UnknownColumns, dropped: DroppedNames): void {
  const { name } = rows.table;
  const rowsWithUnknownValues = unknownColumns.all(db, name);
  if (rowsWithUnknownValues.length === 0) return;
  const columns = new Map(rows.table.values.map((it) => [it.name, prepareColumnStatements(db, rows.table, it)]));
  for (const { key, unknownColumns: values } of rowsWithUnknownValues) {
    const keyValues = decodeKey(key, key.length);
    const hlc = rows.read(keyValues, key)?.clock?.hlc ?? 0n;
    const unmovedValues: UnknownColumn[] = [];
    for (const entry of values) {
      const [column, value] = entry;
      const belongsToDroppedColumn = dropped.isStale(name, column, hlc);
      const wasMoved = !belongsToDroppedColumn && tryWriteValue(db, columns.get(column), keyValues, value);
      if (!wasMoved) unmovedValues.push(entry);
    }
    if (unmovedValues.length < values.length) unknownColumns.put(db, name, key, unmovedValues);
  }
}

/**
 * Writes a value to its column. Returns false if the column is missing, or would reject or convert the value. A value
 * that equals the column's default is not moved either: defaults are omitted when a row is encoded, so moving the value
 * would change the row's hash.
 */
function tryWriteValue(
  db: Database,
  statements: ColumnStatements | undefined,
  key: readonly SqlValue[],
  value: SqlValue,
): boolean {
  if (statements === undefined || isLeftOut(value, statements.defaultValue)) return false;
  const before = statements.read.get(...key);
  try {
    statements.write.run(value, ...key);
  } catch (thrown) {
    if (!db.inTransaction || isFatal(thrown)) throw thrown;
    return false; // A CHECK or a type refuses the value.
  }
  if (isSameValue(statements.read.get(...key) as SqlValue, value)) return true;
  // SQLite has converted the value to the column's type, so undo the write.
  statements.write.run(before, ...key);
  return false;
}
