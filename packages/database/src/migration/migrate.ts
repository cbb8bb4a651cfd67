/**
 * Changes a database file to match a new schema, without losing any value. It runs when a database is opened, and when
 * a new schema version arrives.
 *
 * A table or column that leaves the schema is only _hidden_, and keeps its data until an operator _drops_ it with
 * `patina schema drop`. Data for which there is no table or column yet waits in side tables, as `unknownData`.
 */
import type { Database } from "@patina/sqlite";
import { hiddenTable, recordAsHidden, tablesOf, WHOLE_TABLE } from "../tables/hidden.ts";
import { readMeta, rowsTable, writeMeta } from "../tables/layout.ts";
import { createTableAccessors, type UnknownData } from "../rows/rows.ts";
import { parseSchema, type Schema } from "../tables/schema.ts";
import type { TableSchema } from "../tables/table-schema.ts";
import { DroppedNames } from "../rows/dropped-names.ts";
import { readDrops } from "../tables/schema-history.ts";
import { byName } from "../tables/schema-plan.ts";
import { SYSTEM_TABLES } from "../tables/system-tables.ts";
import { moveStaleDataOut } from "./move-data.ts";
import { quoteName } from "../sql/tokens.ts";
import { createTable, createView, indexOnRows } from "./create-statements.ts";
import { moveDataIn } from "./move-data-in.ts";
import { migrateTable } from "./migrate-table.ts";

/** The key in `_patina_meta` for a fingerprint of the drops that the last migration knew of. */
const MIGRATED_DROPS = "past";
/**
 * Begins every fingerprint since release 0.8.0. An earlier release finds that its own fingerprint differs, and replaces
 * the entry. Unlike an entry of its own, the prefix therefore does not survive a downgrade.
 */
const FINGERPRINT_PREFIX = "keys;";

/** Whether the file has a schema, and was last opened by a release up to 0.7.0. */
export function wasMigratedByEarlierRelease(db: Database): boolean {
  return readMeta(db, "schema") !== undefined && readMeta(db, MIGRATED_DROPS)?.startsWith(FINGERPRINT_PREFIX) !== true;
}

/**
 * Creates any missing system tables, and then adopts the schema in one transaction: either wholly or not at all. The
 * caller must first remove the triggers that capture users' writes, since a renamed column would break them.
 */
export function migrate(db: Database, schema: Schema, unknownData: UnknownData): void {
  const missingSystemTables = SYSTEM_TABLES.filter((table) => !tableExists(db, table));
  for (const table of missingSystemTables) createTable(db, table);
  const storedSql = readMeta(db, "schema");
  const drops = readDrops(db);
  const dropList = drops.names
    .map(({ name, before: droppedAt, shownFrom: addedAgainAt }) => `${name}@${droppedAt}@${addedAgainAt}`)
    .join(",");
  const dropsFingerprint = FINGERPRINT_PREFIX + dropList;
  const isUnchanged = (): boolean => storedSql === schema.sql && dropsFingerprint === readMeta(db, MIGRATED_DROPS);
  // A new system table needs a migration even if the schema is unchanged. A member with a later release may already
  // have sent rows for that table, and only a migration moves those rows in from the side tables.
  if (missingSystemTables.length === 0 && isUnchanged()) return;
  const old = storedSql === undefined ? undefined : parseSchema(storedSql);
  const change = db.transaction(() => {
    for (const { name } of old?.views ?? []) db.exec(`DROP VIEW IF EXISTS ${quoteName(name)}`);
    changeTables(db, old ?? { tables: [], indexes: [] }, schema, unknownData);
    for (const view of schema.views) db.exec(view.sql);
    const tables = createTableAccessors(db, tablesOf(db, schema), unknownData);
    // A column that was dropped and added again must not show its old values, so move those values to the side tables.
    moveStaleDataOut(db, tables, unknownData, drops.names);
    // Move in the data from the side tables that now fits. Such data either arrived before its table or column existed,
    // or was moved out by `changeTables`, which had to recreate the table or column.
    moveDataIn(db, tables, unknownData, new DroppedNames(drops));
    writeMeta(db, MIGRATED_DROPS, dropsFingerprint);
    writeMeta(db, "schema", schema.sql);
  });
  change.immediate();
}

/** Some or all tables of a schema, with their indexes. */
export type Tables = Pick<Schema, "tables" | "indexes">;

/** Changes the definitions of tables and indexes, and skips the unchanged tables. */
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
    if (!after.has(name)) recordAsHidden(db, name, WHOLE_TABLE, { definition: createSql });
  }
  for (const table of wanted.tables.filter(isChanged)) {
    const previousDefinition = before.get(table.name) ?? hiddenTable(db, table.name);
    migrateTable(db, previousDefinition, table, { unknownData, indexes: wanted.indexes });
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
