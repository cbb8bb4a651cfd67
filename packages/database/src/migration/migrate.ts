/**
 * Changes the tables in a database file to match a new schema, without losing any value. A table or column that the
 * schema no longer has is hidden, and keeps its data. If a definition has changed, the data is first moved to the side
 * tables for unknown rows and columns, and then moved back as far as it fits the new definition.
 *
 * Adding a column costs nothing per row, because SQLite stores a default only when the row is written.
 */
import { AppError, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { hiddenColumns, hiddenTable, hide, tablesOf, unhide } from "../tables/hidden.js";
import {
  CLOCK_DEFINITIONS,
  hiddenName,
  readMeta,
  rowsTable,
  type Table,
  tableOf,
  writeMeta,
} from "../tables/layout.js";
import { isSameValue } from "../tables/affinity.js";
import { rowsOf, type UnknownData } from "../rows/rows.js";
import { type Column, parseSchema, type Schema, type TableSchema } from "../tables/schema.js";
import { DroppedNames } from "../rows/dropped-names.js";
import { readDrops } from "../tables/schema-history.js";
import { byName } from "../tables/schema-plan.js";
import { SYSTEM_TABLES } from "../tables/system-tables.js";
import { moveColumnOut, moveStaleDataOut, moveTableOut, moveDataIn } from "./move-data.js";
import { isWord, nameOf, quoteName, type Token, tokenize } from "../sql/tokens.js";

/**
 * Migrates in one transaction, so either the whole schema is adopted or nothing changes. The engine's triggers must be
 * dropped before, since a renamed column would break them.
 */
export function migrate(db: Database, schema: Schema, unknownData: UnknownData): void {
  const missingSystemTables = SYSTEM_TABLES.filter((table) => !tableExists(db, table));
  for (const table of missingSystemTables) createTable(db, table);
  const storedSql = readMeta(db, "schema");
  const drops = readDrops(db);
  const dropsFingerprint = drops.names
    .map(({ name, before: drop, shownFrom }) => `${name}@${drop}@${shownFrom}`)
    .join(",");
  // Nothing is left to do if the schema is unchanged, and so are the drops, whose fingerprint is stored as "past". A
  // newly created system table still needs the migration, because a member with a later release may already have sent
  // rows for it.
  if (missingSystemTables.length === 0 && storedSql === schema.sql && dropsFingerprint === readMeta(db, "past")) return;
  const old = storedSql === undefined ? undefined : parseSchema(storedSql);
  const change = db.transaction(() => {
    for (const { name } of old?.views ?? []) db.exec(`DROP VIEW IF EXISTS ${quoteName(name)}`);
    changeTables(db, old ?? { tables: [], indexes: [] }, schema, unknownData);
    for (const view of schema.views) db.exec(view.sql);
    const tables = rowsOf(db, tablesOf(db, schema), unknownData);
    moveStaleDataOut(db, tables, unknownData, drops.names);
    moveDataIn(db, tables, unknownData, new DroppedNames(drops));
    writeMeta(db, "past", dropsFingerprint);
    writeMeta(db, "schema", schema.sql);
  });
  change.immediate();
}

/** Some or all tables of a schema, with their indexes. */
export type Tables = Pick<Schema, "tables" | "indexes">;

/** Changes the definitions of tables and indexes. A table whose text is the same costs nothing. */
export function changeTables(db: Database, old: Tables, wanted: Tables, unknownData: UnknownData): void {
  const before = byName(old.tables);
  const after = byName(wanted.tables);
  const indexes = byName(wanted.indexes);
  // Users see each table through a view of the same name, so a table without its view also counts as changed.
  const views = namesOf(db, "view");
  const isChanged = ({ name }: TableSchema): boolean =>
    before.get(name)?.createSql !== after.get(name)?.createSql || !views.has(name);
  for (const { name, sql } of old.indexes) {
    if (indexes.get(name)?.sql !== sql) db.exec(`DROP INDEX IF EXISTS ${quoteName(name)}`);
  }
  for (const { name, createSql } of old.tables.filter(isChanged)) {
    db.exec(`DROP VIEW IF EXISTS ${quoteName(name)}`);
    // For `hide` and `unhide`, an empty column name stands for the whole table.
    if (!after.has(name)) hide(db, name, "", { definition: createSql });
  }
  for (const table of wanted.tables.filter(isChanged)) {
    migrateTable(db, before.get(table.name) ?? hiddenTable(db, table.name), table, {
      unknownData,
      indexes: wanted.indexes,
    });
    createView(db, table);
  }
  const existing = namesOf(db, "index"); // A table that was created again has lost its indexes.
  for (const { name, sql, table } of wanted.indexes) if (!existing.has(name)) db.exec(indexOnRows(sql, table));
}

function namesOf(db: Database, type: "index" | "view"): Set<unknown> {
  return new Set(db.prepare("SELECT name FROM sqlite_schema WHERE type = ?").pluck().all(type));
}

function tableExists(db: Database, { name }: TableSchema): boolean {
  return db.prepare("SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?").get(rowsTable(name)) !== undefined;
}

interface TableParts {
  readonly unknownData: UnknownData;
  /** The indexes of the new schema. SQLite cannot drop an indexed column, so these may have to be recreated. */
  readonly indexes: Schema["indexes"];
}

/** Creates a table, or alters it from `before`, its current or hidden definition, to `wanted`. */
function migrateTable(
  db: Database,
  before: TableSchema | undefined,
  wanted: TableSchema,
  { unknownData, indexes }: TableParts,
): void {
  unhide(db, wanted.name, "");
  if (before === undefined) return createTable(db, wanted);
  const hidden = hiddenColumns(db, before);
  // ALTER TABLE cannot make this change, so the table is recreated. `migrate` moves the rows back in afterwards.
  if (shapeOf(before) !== shapeOf(wanted)) {
    moveTableOut(db, tableOf(before, hidden), unknownData);
    for (const { name } of hidden) unhide(db, before.name, name);
    return createTable(db, wanted);
  }
  const hasSameDefinition = (column: Column | undefined, known: Column): boolean =>
    column?.signature === known.signature;
  const existingColumns = [...before.columns, ...hidden];
  const newDefinitionOf = ({ name }: Column): Column | undefined =>
    wanted.columns.find((column) => column.name === name);
  const removed = before.columns.filter((column) => newDefinitionOf(column) === undefined && !column.isGenerated);
  const redefined = existingColumns.filter(
    (it) => newDefinitionOf(it) !== undefined && !it.isGenerated && !hasSameDefinition(newDefinitionOf(it), it),
  );
  // SQLite cannot drop a column from which a generated column is computed. Virtual generated columns store nothing, so
  // they are dropped and recreated whenever another column is redefined.
  const unchanged = existingColumns.filter(
    (it) => hasSameDefinition(newDefinitionOf(it), it) && !(isVirtual(it) && redefined.length > 0),
  );
  const generatedToDrop = before.columns.filter((it) => it.isGenerated && !unchanged.includes(it));
  // Columns are dropped before any are renamed, while the names in `before` are still valid. A column that will be
  // added again may still be indexed, so the table's indexes are dropped first; `changeTables` recreates them.
  if ([...redefined, ...generatedToDrop].some((it) => newDefinitionOf(it) !== undefined)) {
    for (const { name, table } of indexes)
      if (table === wanted.name) db.exec(`DROP INDEX IF EXISTS ${quoteName(name)}`);
  }
  for (const { name } of generatedToDrop.toReversed()) alter(db, wanted, `DROP COLUMN ${quoteName(name)}`);
  // A removed column with a CHECK is moved out of the table. If it were only hidden, its CHECK could still reject the
  // writes of members that no longer have the column.
  const movedOut = [...redefined, ...removed.filter(hasCheck)];
  moveColumnsOut(db, tableOf(before, hidden), movedOut, unknownData);
  // Add the new and redefined columns, and give hidden columns that return their names back.
  for (const column of wanted.columns) {
    const existing = unchanged.find(({ name }) => name === column.name);
    if (existing === undefined) addColumn(db, wanted, column);
    else if (hidden.includes(existing)) alter(db, wanted, renaming(hiddenName(column.name), column.name));
    unhide(db, wanted.name, column.name);
  }
  for (const column of removed) hideColumn(db, wanted, column);
}

/** Moves the columns' values to the unknown columns of their rows. */
function moveColumnsOut(db: Database, table: Table, columns: readonly Column[], unknownData: UnknownData): void {
  let existing = table;
  for (const { name } of columns) {
    moveColumnOut(db, existing, name, unknownData);
    existing = { ...existing, values: existing.values.filter((column) => column.name !== name) };
  }
}

/**
 * Hides a column by renaming it. A column with a CHECK has already been moved out, so it is only recorded as hidden.
 */
function hideColumn(db: Database, table: TableSchema, column: Column): void {
  const { name, definition } = column;
  const isAside = hasCheck(column);
  if (!isAside) alter(db, table, renaming(name, hiddenName(name)));
  hide(db, table.name, name, { definition, isAside });
}

function isVirtual({ isGenerated, definition }: Column): boolean {
  return isGenerated && !tokenize(definition).some((token) => isWord(token, "STORED"));
}

function hasCheck({ definition }: Column): boolean {
  return tokenize(definition).some((token) => isWord(token, "CHECK"));
}

/** The parts of a definition that ALTER TABLE cannot change. */
function shapeOf({ key, options, checks }: TableSchema): string {
  return [...key, options, checks].join();
}

function alter(db: Database, table: TableSchema, change: string): void {
  db.exec(`ALTER TABLE ${quoteName(rowsTable(table.name))} ${change}`);
}

/**
 * Refuses a default that its column's type would convert. SQLite gives existing rows the default as written and new
 * rows the converted value, as with `TEXT DEFAULT 1.10`, so members would have different rows.
 */
function addColumn(db: Database, table: TableSchema, column: Column): void {
  alter(db, table, `ADD COLUMN ${column.definition}`);
  if (column.isGenerated) return;
  const readFirstRow = db.prepare(`SELECT ${quoteName(column.name)} FROM ${quoteName(rowsTable(table.name))} LIMIT 1`);
  const value = readFirstRow.pluck().safeIntegers(true).get() as SqlValue | undefined;
  if (value === undefined || isSameValue(value, column.defaultValue)) return;
  throw new AppError("schema-invalid", `${table.name}.${column.name} has a default that is not of the column's type`, {
    hint: "Write a text in 'single quotes', and a number as SQLite shows it.",
  });
}

function renaming(from: string, to: string): string {
  return `RENAME COLUMN ${quoteName(from)} TO ${quoteName(to)}`;
}

/**
 * Creates the table behind a user's view, with the timestamp and hash columns spliced into the user's CREATE TABLE.
 * Adding those columns afterwards would be slow, because SQLite rereads the whole schema after each ALTER TABLE.
 */
function createTable(db: Database, { name, createSql: sql }: TableSchema): void {
  const rows = quoteName(rowsTable(name));
  const allTokens = tokenize(sql);
  const tokens = allTokens.slice(allTokens.findIndex(({ text }) => text === "("));
  // The column definitions end before the first table constraint, or else at the closing parenthesis.
  const afterColumns = tokens.findIndex(({ text, depth }, i) => {
    const isConstraint = isWord(tokens[i + 1], "CONSTRAINT", "CHECK", "PRIMARY", "UNIQUE", "FOREIGN");
    return (depth === 1 && text === "," && isConstraint) || (depth === 0 && text === ")");
  });
  const pieces = tokens.map((token, i) => {
    // A qualified column, such as `machines.id` in a CHECK, must refer to the underlying table. If a second dot
    // follows, the name is that of a database instead.
    const isTable =
      tokens[i + 1]?.text === "." && tokens[i + 3]?.text !== "." && nameOf(token)?.toLowerCase() === name.toLowerCase();
    const clock = i === afterColumns ? `, ${CLOCK_DEFINITIONS.join(", ")}` : "";
    return clock + (isTable ? rows : token.text) + sql.slice(token.end, tokens[i + 1]?.start);
  });
  db.exec(`CREATE TABLE ${rows} ${pieces.join("")}`);
}

function createView(db: Database, table: TableSchema): void {
  const columns = table.columns.map(({ name }) => quoteName(name)).join(", ");
  db.exec(`CREATE VIEW ${quoteName(table.name)} AS SELECT ${columns} FROM ${quoteName(rowsTable(table.name))}`);
}

/** Rewrites a user's CREATE INDEX for the underlying table, replacing `machines` with `_patina_rows_machines`, say. */
function indexOnRows(sql: string, table: string): string {
  const tokens = tokenize(sql);
  const on = tokens.findIndex((token) => token.depth === 0 && isWord(token, "ON"));
  const name = tokens[on + 1];
  if (name === undefined || nameOf(name)?.toLowerCase() !== table.toLowerCase()) {
    throw new AppError("schema-invalid", `cannot tell which table this index belongs to: ${sql}`, {
      hint: "Write the table's plain name after ON.",
    });
  }
  const isTable = (token: Token): boolean => nameOf(token)?.toLowerCase() === table.toLowerCase();
  // Replace the name after ON, and in qualified columns. Working from the right keeps the offsets valid.
  const tableReferences = tokens.filter(
    (token, i) => i === on + 1 || (i > on && isTable(token) && tokens[i + 1]?.text === "."),
  );
  return tableReferences.reduceRight(
    (text, { start, end }) => text.slice(0, start) + quoteName(rowsTable(table)) + text.slice(end),
    sql,
  );
}
