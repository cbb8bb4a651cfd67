/**
 * Moves data between the regular tables and two side tables during a schema migration. `_patina_aside` holds the rows
 * of unknown tables, and `_patina_extras` holds the values of unknown columns. Data moves out to the side tables when
 * its table or column is redefined, and moves in when a schema provides a place for it. A row's content, hash and
 * timestamp stay the same, so peers notice no difference.
 */
import { type Hlc, must, type SqlValue } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { isSameValue } from "../tables/affinity.js";
import type { UnknownRows } from "../rows/unknown-rows.js";
import type { UnknownColumn } from "../rows/unknown-columns.js";
import { CLOCK_COLUMNS, type Table, type ValueColumn } from "../tables/layout.js";
import { type DroppedNames, splitName } from "../rows/dropped-names.js";
import { decodeKey, decodeState, encodeKey, encodeState } from "../rows/row-codec.js";
import { eachRow, type TableRows, type UnknownData } from "../rows/rows.js";
import type { Drop } from "../tables/schema-history.js";
import { quoteName } from "../sql/tokens.js";
import { isFatal } from "../sqlite/sqlite-error.js";

/** Moves all rows to the unknown rows, and drops the table. */
export function moveTableOut(
  db: Database,
  table: Table,
  { columns: unknownColumns, rows: unknownRows }: UnknownData,
): void {
  for (const { keyBytes, values, clock, unknownColumns: unknownValues } of [...eachRow(db, table, unknownColumns)]) {
    const rowClock = must(clock, "the clock of a row that the engine wrote");
    unknownRows.put(db, table.name, keyBytes, { clock: rowClock, state: encodeState(table, values, unknownValues) });
    unknownColumns.put(db, table.name, keyBytes, []);
  }
  db.exec(`DROP TABLE ${quoteName(table.rowsTable)}`);
}

/** Moves a column's values to the unknown columns of their rows, and drops the column. */
export function moveColumnOut(
  db: Database,
  table: Table,
  name: string,
  { columns: unknownColumns }: UnknownData,
): void {
  const index = table.values.findIndex((column) => column.name === name);
  // If `table.values` lacks the column, there are no values to move, and the column is only dropped.
  const { column, defaultValue } = table.values[index] ?? { column: name, defaultValue: null };
  for (const { keyBytes, values, unknownColumns: unknownValues } of index === -1
    ? []
    : [...eachRow(db, table, unknownColumns)]) {
    const value = values[index] ?? null;
    if (!isSameValue(value, defaultValue))
      unknownColumns.put(db, table.name, keyBytes, withUnknownColumn(unknownValues, [name, value]));
  }
  db.exec(`ALTER TABLE ${quoteName(table.rowsTable)} DROP COLUMN ${quoteName(column)}`);
}

/**
 * Moves out rows that were written before their table was dropped, and values that were written before their dropped column was
 * added again. This member may have shown them until it learned of the drop.
 */
export function moveStaleDataOut(
  db: Database,
  tables: ReadonlyMap<string, TableRows>,
  unknownData: UnknownData,
  drops: readonly Drop[],
): void {
  // `before` is the timestamp of the drop, and `shownFrom` the one from which a re-added column's values count.
  for (const { name, before, shownFrom } of drops) {
    const [table, column] = splitName(name);
    const rows = tables.get(table);
    if (rows === undefined || rows.table.isHidden) continue;
    if (column === undefined) moveRowsOut(db, rows, before, unknownData);
    else moveValuesOut(db, rows.table, column, shownFrom, unknownData);
  }
}

function moveRowsOut(db: Database, rows: TableRows, before: Hlc, { rows: unknownRows }: UnknownData): void {
  const { table } = rows;
  for (const key of keysBefore(db, table, before)) {
    const keyBytes = encodeKey(key);
    const { values, clock, unknownColumns } = must(rows.read(key, keyBytes), "a row just found");
    if (clock === undefined) continue; // The row was inserted directly into the file. A scrub will report it.
    rows.delete(key);
    rows.clearUnknown(keyBytes);
    unknownRows.put(db, table.name, keyBytes, { clock, state: encodeState(table, values, unknownColumns) });
  }
}

function moveValuesOut(
  db: Database,
  table: Table,
  name: string,
  before: Hlc,
  { columns: unknownColumns }: UnknownData,
): void {
  const column = table.values.find((it) => it.name === name && !it.isHidden);
  if (column === undefined) return;
  const statements = prepareColumnStatements(db, table, column);
  for (const key of keysBefore(db, table, before, column)) {
    const keyBytes = encodeKey(key);
    const value = statements.read.get(...key) as SqlValue;
    unknownColumns.put(
      db,
      table.name,
      keyBytes,
      withUnknownColumn(unknownColumns.read(db, table.name, keyBytes), [name, value]),
    );
    statements.write.run(column.defaultValue, ...key);
  }
}

/** Returns the keys of rows older than `hlc`. If a column is given, rows that have its default value are skipped. */
function keysBefore(db: Database, table: Table, hlc: Hlc, column?: ValueColumn): SqlValue[][] {
  const key = table.key.map(quoteName).join(", ");
  // `CLOCK_COLUMNS[1]` is the column with the row's timestamp.
  const selectOldRows = `SELECT ${key} FROM ${quoteName(table.rowsTable)} WHERE ${CLOCK_COLUMNS[1]} < ?`;
  if (column === undefined) return db.prepare(selectOldRows).raw().safeIntegers(true).all(hlc) as SqlValue[][];
  const name = quoteName(column.column);
  const value = column.defaultValue;
  // The types are compared too, because SQLite treats 1 and 1.0 as equal, although they give different row hashes.
  const written = db.prepare(`${selectOldRows} AND (${name} IS NOT ? OR typeof(${name}) <> typeof(?))`);
  return written.raw().safeIntegers(true).all(hlc, value, value) as SqlValue[][];
}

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
  for (const rows of tables.values()) {
    const { name } = rows.table;
    const rowsWithUnknownValues = unknownColumns.all(db, name);
    if (rowsWithUnknownValues.length === 0) continue;
    const columns = new Map(rows.table.values.map((it) => [it.name, prepareColumnStatements(db, rows.table, it)]));
    for (const { key, unknownColumns: values } of rowsWithUnknownValues) {
      const keyValues = decodeKey(key, key.length);
      const hlc = rows.read(keyValues, key)?.clock?.hlc ?? 0n;
      const unmovedValues = values.filter(([column, value]) => {
        if (dropped.isStale(name, column, hlc)) return true;
        const wasMoved = moveValueIn(db, columns.get(column), keyValues, value);
        return !wasMoved;
      });
      if (unmovedValues.length < values.length) unknownColumns.put(db, name, key, unmovedValues);
    }
  }
}

function moveRowsIn(db: Database, rows: TableRows, unknownRows: UnknownRows, dropped: DroppedNames): void {
  const { table } = rows;
  for (const { key, row } of unknownRows.rows(db, table.name)) {
    const keyValues = decodeKey(key, key.length);
    if (keyValues.length !== table.key.length) continue; // The row belongs to a table of this name with another key.
    if (dropped.isRowDropped(table.name, row.clock.hlc)) continue; // The row will be erased.
    db.exec("SAVEPOINT take_in");
    try {
      // `putState` also removes the row from the side table.
      rows.putState(keyValues, key, decodeState(table, row.state, row.state.length), row.clock);
    } catch (thrown) {
      if (!db.inTransaction || isFatal(thrown)) throw thrown;
      db.exec("ROLLBACK TO take_in"); // A CHECK or a type refuses the row.
    }
    db.exec("RELEASE take_in");
  }
}

/** The statements that read and write one column by key. They are prepared once, since every row may need them. */
interface ColumnStatements {
  readonly defaultValue: SqlValue;
  readonly read: PreparedStatement;
  readonly write: PreparedStatement;
}

function prepareColumnStatements(db: Database, table: Table, { column, defaultValue }: ValueColumn): ColumnStatements {
  const where = table.key.map((part) => `${quoteName(part)} = ?`).join(" AND ");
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

/**
 * Writes a value to its column. Returns false if the column is missing, or would reject or convert the value. A value
 * that equals the column's default is not moved either: defaults are omitted when a row is encoded, so moving the value
 * would change the row's hash.
 */
function moveValueIn(
  db: Database,
  statements: ColumnStatements | undefined,
  key: readonly SqlValue[],
  value: SqlValue,
): boolean {
  if (statements === undefined || isSameValue(value, statements.defaultValue)) return false;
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

/** Adds a value, or replaces the one of the same name. */
function withUnknownColumn(unknownColumns: readonly UnknownColumn[], extra: UnknownColumn): UnknownColumn[] {
  return [...unknownColumns.filter(([name]) => name !== extra[0]), extra].sort((a, b) => (a[0] < b[0] ? -1 : 1));
}
