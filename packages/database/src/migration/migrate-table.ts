/**
 * Brings one SQLite table to its new definition during a schema migration, without losing any value:
 *
 * - A new column is added. That costs nothing per row, because SQLite stores a default only when the row is written.
 * - A removed column is hidden: it gets a reserved name and keeps its values, so a later schema can bring it back.
 *   If the column has a CHECK, its values are kept in the side table described next.
 * - A redefined column is dropped and added again. Its values are first "moved out" to a side table (`unknownData`),
 *   and the caller, `migrate`, moves back those that fit the new definition.
 */
import { AppError, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { compareColumns } from "./column-changes.ts";
import { createTable } from "./create-statements.ts";
import { moveColumnOut, moveTableOut } from "./move-data.ts";
import type { UnknownData } from "../rows/rows.ts";
import { isWord, quoteName, tokenize } from "../sql/tokens.ts";
import { isSameValue } from "../tables/affinity.ts";
import { hiddenColumns, recordAsHidden, deleteHiddenRecord, WHOLE_TABLE } from "../tables/hidden.ts";
import { hiddenName, rowsTable, type Table, tableOf } from "../tables/layout.ts";
import type { Column } from "../tables/column-schema.ts";
import type { Schema } from "../tables/schema.ts";
import type { TableSchema } from "../tables/table-schema.ts";

interface MigrationContext {
  readonly unknownData: UnknownData;
  /** The indexes of the new schema. SQLite cannot drop an indexed column, so these may have to be recreated. */
  readonly indexes: Schema["indexes"];
}

/**
 * Creates a table, or alters it from `before` to `wanted`. The table may be hidden, because an earlier schema removed
 * it. In that case, `before` is its last definition, and the table becomes visible again.
 */
export function migrateTable(
  db: Database,
  before: TableSchema | undefined,
  wanted: TableSchema,
  { unknownData, indexes }: MigrationContext,
): void {
  deleteHiddenRecord(db, wanted.name, WHOLE_TABLE);
  if (before === undefined) return createTable(db, wanted);
  const hidden = hiddenColumns(db, before);
  // ALTER TABLE cannot change a table's key, options or checks. Move the rows out, and recreate the table.
  if (unalterableParts(before) !== unalterableParts(wanted)) {
    moveTableOut(db, tableOf(before, hidden), unknownData);
    for (const { name } of hidden) deleteHiddenRecord(db, before.name, name);
    return createTable(db, wanted);
  }
  alterColumns(db, { before, hidden, wanted }, { unknownData, indexes });
}

interface TableChange {
  readonly before: TableSchema;
  /** The columns that earlier migrations have hidden. */
  readonly hidden: Column[];
  readonly wanted: TableSchema;
}

function alterColumns(db: Database, change: TableChange, { unknownData, indexes }: MigrationContext): void {
  const { before, hidden, wanted } = change;
  const { unchanged, removed, redefined, generatedToDrop, recreatesColumn } = compareColumns(before, hidden, wanted);

  // Drop columns before renaming any, while the names in `before` are still valid.
  if (recreatesColumn) dropIndexes(db, wanted, indexes);
  // Generated columns are computed from others, so their values need not be saved.
  for (const { name } of generatedToDrop.toReversed()) alter(db, wanted, `DROP COLUMN ${quoteName(name)}`);
  // A removed column with a CHECK is moved out too. If the column were only renamed, SQLite would still enforce the
  // CHECK, and could reject rows from members that do not have the column.
  const removedWithCheck = removed.filter(hasCheck);
  moveColumnsOut(db, tableOf(before, hidden), [...redefined, ...removedWithCheck], unknownData);

  addOrUnhideColumns(db, change, unchanged);
  for (const column of removed) hideColumn(db, wanted, column);
}

/** Drops the table's indexes. `migrate` recreates them afterwards. */
function dropIndexes(db: Database, table: TableSchema, indexes: Schema["indexes"]): void {
  for (const index of indexes) if (index.table === table.name) db.exec(`DROP INDEX IF EXISTS ${quoteName(index.name)}`);
}

/** Makes each wanted column visible. `reusable` are the existing columns, hidden or not, with the right definition. */
function addOrUnhideColumns(db: Database, { hidden, wanted }: TableChange, reusable: readonly Column[]): void {
  for (const column of wanted.columns) {
    const existing = reusable.find(({ name }) => name === column.name);
    if (existing === undefined) addColumn(db, wanted, column);
    else if (hidden.includes(existing)) alter(db, wanted, renaming(hiddenName(column.name), column.name));
    deleteHiddenRecord(db, wanted.name, column.name);
  }
}

/** The parts of a definition that ALTER TABLE cannot change. */
function unalterableParts({ key, options, checks }: TableSchema): string {
  return [...key, options, checks].join();
}

function hasCheck({ definition }: Column): boolean {
  return tokenize(definition).some((token) => isWord(token, "CHECK"));
}

/** Moves the columns' values to the side table, and drops the columns. */
function moveColumnsOut(db: Database, table: Table, columns: readonly Column[], unknownData: UnknownData): void {
  let existing = table;
  for (const { name } of columns) {
    moveColumnOut(db, existing, name, unknownData);
    existing = { ...existing, values: existing.values.filter((column) => column.name !== name) };
  }
}

/**
 * Adds a column, and throws if the column's type would convert its default. With `TEXT DEFAULT 1.10`, SQLite gives
 * existing rows the default as written, but gives new rows the converted value. A row's value would then depend on
 * whether a member received the row before or after the migration.
 */
function addColumn(db: Database, table: TableSchema, column: Column): void {
  alter(db, table, `ADD COLUMN ${column.definition}`);
  if (column.isGenerated) return;
  const [name, rows] = [quoteName(column.name), quoteName(rowsTable(table.name))];
  const readFirstRow = db.prepare(`SELECT ${name} FROM ${rows} LIMIT 1`);
  const value = readFirstRow.pluck().safeIntegers(true).get() as SqlValue | undefined;
  // An encoded row never leaves out a -0, so that value would change the hashes of the existing rows.
  if (Object.is(value, -0)) db.exec(`UPDATE ${rows} SET ${name} = 0.0`);
  if (value === undefined || isSameValue(value, column.defaultValue)) return;
  throw new AppError("schema-invalid", `${table.name}.${column.name} has a default that is not of the column's type`, {
    hint: "Write a text in 'single quotes', and a number as SQLite shows it.",
  });
}

/**
 * Hides a column by renaming it. A column with a CHECK has already been moved out, so it is only recorded as hidden.
 */
function hideColumn(db: Database, table: TableSchema, column: Column): void {
  const { name, definition } = column;
  const isMovedOut = hasCheck(column);
  if (!isMovedOut) alter(db, table, renaming(name, hiddenName(name)));
  recordAsHidden(db, table.name, name, { definition, isAside: isMovedOut });
}

function alter(db: Database, table: TableSchema, change: string): void {
  db.exec(`ALTER TABLE ${quoteName(rowsTable(table.name))} ${change}`);
}

function renaming(from: string, to: string): string {
  return `RENAME COLUMN ${quoteName(from)} TO ${quoteName(to)}`;
}
