/**
 * Plans a schema change, and tries it on temporary copies of the affected tables before it is applied to the cluster.
 * This catches changes that SQLite rejects only because of existing rows, such as a new CHECK. The real database is
 * only read, so the trial can run in any process and blocks no writes. Tables are tried in small groups, because
 * SQLite's schema statements get slower as the number of tables grows.
 */
import { AppError, messageOf, must, type NodeId, type RowWrite } from "@patina/base";
import { Database } from "@patina/sqlite";
import { UnknownColumns } from "../rows/unknown-columns.ts";
import { UnknownRows } from "../rows/unknown-rows.ts";
import { quoteName } from "../sql/tokens.ts";
import { isFatal } from "../sqlite/sqlite-error.ts";
import { createEngineTables, readMeta, rowsTable } from "../tables/layout.ts";
import { type Publishing, unpublishedTablesWarning } from "../tables/placement-view.ts";
import { parseSchema, type Schema } from "../tables/schema.ts";
import { schemaHistory, schemaWrite } from "../tables/schema-history.ts";
import type { SchemaPlan } from "../tables/schema-plan.ts";
import { toMigrationError } from "./adoption.ts";
import { changeTables, type Tables } from "./migrate.ts";
import { nextVersion } from "../tables/next-schema-version.ts";
import { type RowsToCopy, touchedTables } from "./touched-tables.ts";

export interface SchemaChange {
  readonly sql: string;
  /** The names that the schema may remove. */
  readonly ignored: readonly string[];
  readonly author: NodeId;
  /** If this is given, the plan warns about machine tables whose apps would not be published. */
  readonly publishing?: Publishing | undefined;
}

export interface PlannedSchema {
  readonly plan: SchemaPlan;
  readonly version: number;
  /** The write that applies the schema everywhere; undefined if it changes nothing. */
  readonly write: RowWrite | undefined;
}

const TABLES_PER_TRIAL = 32;

/**
 * Throws `schema-invalid`, `schema-destructive`, `schema-too-large`, `bad-request`, or `disk-full` without room for the
 * copies.
 */
export function planChange(db: Database, change: SchemaChange): PlannedSchema {
  const current = parseSchema(must(readMeta(db, "schema"), "a schema"));
  const history = schemaHistory(db);
  const { plan: changes, next } = nextVersion(current, history, change);
  const unpublished = change.publishing && unpublishedTablesWarning(parseSchema(change.sql), change.publishing);
  const plan = { ...changes, warnings: changes.warnings.concat(unpublished ?? []) };
  if (next === undefined) return { plan, version: history[0]?.version ?? 0, write: undefined };
  tryAll(db, current, parseSchema(next.sql));
  return { plan, version: next.version, write: schemaWrite(next) };
}

/** Returns an error if existing rows violate the schema. Throws `disk-full` if there is no room for the copies. */
export function trialMigrationError(db: Database, wanted: Schema): AppError | undefined {
  try {
    tryAll(db, parseSchema(readMeta(db, "schema") ?? ""), wanted);
    return undefined;
  } catch (thrown) {
    if (thrown instanceof AppError && thrown.code === "schema-invalid") return thrown;
    throw thrown;
  }
}

function tryAll(db: Database, current: Schema, wanted: Schema): void {
  const touched = [...touchedTables(current, wanted)];
  for (let at = 0; at < touched.length; at += TABLES_PER_TRIAL) {
    tryGroup(db, new Map(touched.slice(at, at + TABLES_PER_TRIAL)), current, wanted);
  }
}

/** Copies one group of tables to a scratch database, and migrates them there. Throws if SQLite rejects the change. */
function tryGroup(db: Database, touched: ReadonlyMap<string, RowsToCopy>, current: Schema, wanted: Schema): void {
  const onlyTouched = ({ tables, indexes }: Schema): Tables => ({
    tables: tables.filter(({ name }) => touched.has(name.toLowerCase())),
    indexes: indexes.filter(({ table }) => touched.has(table.toLowerCase())),
  });
  const copy = new Database(""); // In memory while it is small, then in a temporary file that has no name.
  try {
    copy.exec("BEGIN");
    copyTables(db, copy, touched);
    // A migration needs the side tables for data that does not fit the schema. In the copy, they start empty.
    const sideTables = { columns: new UnknownColumns(copy), rows: new UnknownRows(copy) };
    changeTables(copy, onlyTouched(current), onlyTouched(wanted), sideTables);
  } catch (cause) {
    // A fatal error, such as a full disk, says nothing about the schema. Any other error is a reason to refuse it.
    if (!isFatal(cause)) throw toMigrationError(cause);
    throw new AppError("disk-full", `cannot copy the changed tables to try the schema: ${messageOf(cause)}`, {
      cause,
      hint: "Nothing was changed. Make room in the agent's TMPDIR, or in /var/tmp if it has none.",
    });
  } finally {
    copy.close();
  }
}

/** Fills an empty database with Patina's bookkeeping tables, and with the `touched` tables and their indexes. */
function copyTables(from: Database, to: Database, touched: ReadonlyMap<string, RowsToCopy>): void {
  createEngineTables(to);
  copyRows(from, to, "_patina_hidden", "all"); // The definitions of removed tables and columns, which may return.
  // A user's table `machines` is a view, whose rows are stored in `_patina_rows_machines`.
  const touchedByStoredName = new Map([...touched].map(([name, rowsToCopy]) => [rowsTable(name), rowsToCopy]));
  // Tables are sorted first, so that they exist before their indexes are created.
  const definitions = from.prepare(
    "SELECT type, tbl_name, sql FROM sqlite_schema WHERE sql NOTNULL ORDER BY type <> 'table'",
  );
  for (const [type, table, createSql] of definitions.raw().all() as [string, string, string][]) {
    const rowsToCopy = touchedByStoredName.get(table.toLowerCase());
    if (rowsToCopy === undefined || type === "trigger") continue;
    to.exec(createSql);
    if (type === "table") copyRows(from, to, table, rowsToCopy);
  }
}

/** Copies all rows or just one. One is enough for changes at which SQLite only checks whether the table is empty. */
function copyRows(from: Database, to: Database, table: string, rowsToCopy: RowsToCopy): void {
  const stored = to.prepare("SELECT name FROM pragma_table_info(?)").pluck().all(table) as string[];
  const name = quoteName(table);
  const columns = stored.map(quoteName).join(", ");
  const insert = to.prepare(`INSERT INTO ${name} (${columns}) VALUES (${stored.map(() => "?").join(", ")})`);
  const rows = from.prepare(`SELECT ${columns} FROM ${name} ${rowsToCopy === "all" ? "" : "LIMIT 1"}`);
  for (const row of rows.raw().safeIntegers(true).iterate()) insert.run(row);
}
