/**
 * Defines the layout of an agent's SQLite file, and the `Table` description from which SQL statements are built. In the
 * list below, `machines` stands for any user table. An origin is a writer, and a version is one of its transactions.
 * A row's timestamp has four fields: its epoch (how often the worker that owns it has changed), and the time (`hlc`),
 * origin and version of its last write.
 *
 *   machines                  a view with exactly the user's columns, for all readers, including the sqlite3 shell
 *   _patina_rows_machines     the rows: the user's columns, the timestamp (epoch, hlc, origin, version) and a hash
 *   _patina_tombstones        the timestamps of deleted rows, kept apart from users' queries and indexes
 *   _patina_log               the keys that each version wrote, for rebuilding versions that peers have missed
 *   _patina_origins           every known origin, with the versions that this database has applied
 *   _patina_links             the hash chain of this node's latest versions, which detects a cloned database
 *   _patina_digests           the sums of each table's row hashes, by bucket
 *   _patina_quarantine        changes that could not be applied, with the reason
 *   _patina_closed            the last valid version of each origin from before the latest restore
 *   _patina_collected         the latest version of each origin that has a purged tombstone
 *   _patina_app_high          the time of an app's latest change, for when no row or tombstone of the app shows it
 *   _patina_aside             rows of tables that the schema lacks, in encoded form
 *   _patina_extras            values of columns that the schema lacks, by row
 *   _patina_marks             the last write that a row's new owner had seen, and the last owner of a deleted row
 *   _patina_fenced            writes of this node that lost to another owner's
 *   _patina_doubtful          rows that two workers claimed without knowing of each other
 *   _patina_hidden            tables and columns that were removed from the schema, with their definitions
 *   _patina_meta              the file's cluster, generation, node, database id, schema and other single values
 */
import { must, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Affinity } from "./affinity.ts";
import { kindOf } from "./column-kind.ts";
import type { TypedColumn } from "./column-value.ts";
import { foldName } from "../sql/tokens.ts";
import type { Column } from "./column-schema.ts";
import type { TableSchema } from "./table-schema.ts";
import { RESERVED_PREFIX } from "../sql/reserved.ts";
import { SharedStatement } from "../sqlite/shared-statement.ts";

/** The version of this layout. An agent refuses a file with any other number. */
export const FORMAT = 2;

/** The columns with a row's timestamp and hash, in the order that all statements use. */
export const CLOCK_COLUMNS = ["epoch", "hlc", "origin", "version", "hash"].map((name) => RESERVED_PREFIX + name);
export const EPOCH_COLUMN = `${RESERVED_PREFIX}epoch`;
/** The column with the time of a row's last write, by the hybrid logical clock. */
export const HLC_COLUMN = `${RESERVED_PREFIX}hlc`;

export const CLOCK_DEFINITIONS = ["epoch", "hlc", "origin", "version"]
  .map((name) => `${RESERVED_PREFIX}${name} INTEGER NOT NULL DEFAULT 0`)
  .concat(`${RESERVED_PREFIX}hash INTEGER`);

const ENGINE_TABLES = `
  CREATE TABLE IF NOT EXISTS _patina_meta (key TEXT NOT NULL PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS _patina_origins (
    idx INTEGER PRIMARY KEY, origin TEXT NOT NULL UNIQUE,
    head INTEGER NOT NULL, gaps TEXT NOT NULL, owed INTEGER NOT NULL, hlc INTEGER NOT NULL,
    linked INTEGER, chain INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS _patina_tombstones (
    tbl TEXT NOT NULL, key BLOB NOT NULL, epoch INTEGER NOT NULL, hlc INTEGER NOT NULL,
    origin INTEGER NOT NULL, version INTEGER NOT NULL, app TEXT, PRIMARY KEY (tbl, key)) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS _patina_tombstones_app ON _patina_tombstones (tbl, app);
  CREATE TABLE IF NOT EXISTS _patina_log (
    origin INTEGER NOT NULL, version INTEGER NOT NULL, part INTEGER NOT NULL, count INTEGER NOT NULL,
    keys BLOB NOT NULL, PRIMARY KEY (origin, version, part)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS _patina_links (slot INTEGER PRIMARY KEY, version INTEGER NOT NULL, chain INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS _patina_digests (tbl TEXT NOT NULL PRIMARY KEY, sums BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS _patina_quarantine (
    origin INTEGER NOT NULL, version INTEGER NOT NULL, hlc INTEGER NOT NULL,
    reason TEXT NOT NULL, body BLOB NOT NULL, PRIMARY KEY (origin, version)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS _patina_closed (origin INTEGER PRIMARY KEY, head INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS _patina_collected (origin INTEGER PRIMARY KEY, version INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS _patina_app_high (
    tbl TEXT NOT NULL, app TEXT NOT NULL, hlc INTEGER NOT NULL, PRIMARY KEY (tbl, app)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS _patina_aside (
    tbl TEXT NOT NULL, key BLOB NOT NULL, epoch INTEGER NOT NULL, hlc INTEGER NOT NULL, origin INTEGER NOT NULL,
    version INTEGER NOT NULL, hash INTEGER NOT NULL, state BLOB NOT NULL, PRIMARY KEY (tbl, key)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS _patina_extras (
    tbl TEXT NOT NULL, key BLOB NOT NULL, state BLOB NOT NULL, PRIMARY KEY (tbl, key)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS _patina_marks (
    tbl TEXT NOT NULL, key BLOB NOT NULL, epoch INTEGER NOT NULL, owner TEXT,
    hlc INTEGER, origin TEXT, version INTEGER, PRIMARY KEY (tbl, key)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS _patina_fenced (
    seq INTEGER PRIMARY KEY, tbl TEXT NOT NULL, key BLOB NOT NULL, origin TEXT NOT NULL, version INTEGER NOT NULL,
    owner TEXT, epoch INTEGER NOT NULL, UNIQUE (tbl, key, origin, version));
  CREATE TABLE IF NOT EXISTS _patina_doubtful (
    seq INTEGER PRIMARY KEY, tbl TEXT NOT NULL, key BLOB NOT NULL, epoch INTEGER NOT NULL,
    owner TEXT, other TEXT, UNIQUE (tbl, key));
  CREATE TABLE IF NOT EXISTS _patina_hidden (
    tbl TEXT NOT NULL, name TEXT NOT NULL, definition TEXT NOT NULL, PRIMARY KEY (tbl, name)) WITHOUT ROWID;
`;

const READ_META = new SharedStatement("SELECT value FROM _patina_meta WHERE key = ?", (statement) => statement.pluck());
const WRITE_META = new SharedStatement(
  "INSERT INTO _patina_meta VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value",
);
const DROP_META = new SharedStatement("DELETE FROM _patina_meta WHERE key = ?");

/** The name of the table behind the view `table`. */
export function rowsTable(table: string): string {
  return `${RESERVED_PREFIX}rows_${table}`;
}

/** The name of a hidden column in the file. */
export function hiddenName(column: string): string {
  return `${RESERVED_PREFIX}hidden_${column}`;
}

export function readMeta(db: Database, key: string): string | undefined {
  return READ_META.on(db).get(key) as string | undefined;
}

export function writeMeta(db: Database, key: string, value: string): void {
  WRITE_META.on(db).run(key, value);
}

export function dropMeta(db: Database, key: string): void {
  DROP_META.on(db).run(key);
}

/** SQLite syncs the write-ahead log only for a commit that has written to it. */
export function writeToForceSync(db: Database): void {
  writeMeta(db, "syncs", String(Number(readMeta(db, "syncs") ?? 0) + 1));
}

export function createEngineTables(db: Database): void {
  db.exec(ENGINE_TABLES);
}

/** A stored column that is not part of the primary key. */
export interface ValueColumn {
  readonly name: string;
  /** Its name in the file. A hidden column has a name that users' SQL cannot reach. */
  readonly column: string;
  /** The name in UTF-8, as it appears in a row that is encoded for replication. */
  readonly nameBytes: Uint8Array;
  readonly affinity: Affinity;
  readonly defaultValue: SqlValue;
  /** No longer in the schema. Its values are kept and sent to peers, but users cannot see or write them. */
  readonly isHidden: boolean;
}

/** Describes a table in the form that is needed to build statements and to encode rows. */
export interface Table {
  readonly name: string;
  /** No longer in the schema. Its rows are kept and sent to peers, but users cannot see or write them. */
  readonly isHidden: boolean;
  readonly rowsTable: string;
  readonly key: readonly string[];
  /** SQLite would generate the key of a row that is inserted without one. */
  readonly isRowidKey: boolean;
  /** In key order. */
  readonly keyAffinities: readonly Affinity[];
  /** A key column names a collation, under which keys may be equal that the primary key keeps apart. */
  readonly hasCollatedKey: boolean;
  /** The columns whose values are replicated: all but the key and generated columns, sorted by name. */
  readonly values: readonly ValueColumn[];
  /** The columns of an INSERT without a column list, in the user's order. */
  readonly insertColumns: readonly string[];
  /** The same names as a set. */
  readonly writable: ReadonlySet<string>;
  /** The writable columns with their kinds, keyed by their case-folded names (`foldName`). */
  readonly typed: ReadonlyMap<string, TypedColumn>;
  readonly generated: readonly string[];
  readonly appColumn: string | undefined;
  /** The app column's index in `values`; -1 if it is not there. */
  readonly appIndex: number;
  /** The app column's index in `key`; -1 if it is not there. */
  readonly appKeyIndex: number;
  /** The owner column's index in `values`; -1 if the table has none. */
  readonly ownerIndex: number;
}

/** `hidden` are columns that the file has and the schema lacks. */
export function tableOf(schema: TableSchema, hidden: readonly Column[] = []): Table {
  // Generated columns are left out, because they are neither written nor replicated.
  const visibleColumns = schema.columns.filter(({ isGenerated }) => !isGenerated);
  const hiddenColumns = hidden.filter(({ isGenerated }) => !isGenerated);
  const values = [...visibleColumns.filter(({ isKey }) => !isKey), ...hiddenColumns].sort((a, b) =>
    a.name < b.name ? -1 : 1,
  );
  return {
    name: schema.name,
    isHidden: false,
    rowsTable: rowsTable(schema.name),
    key: schema.key,
    isRowidKey: schema.isRowidKey,
    keyAffinities: schema.key.map((name) => {
      const column = schema.columns.find((it) => it.name === name);
      return must(column, "a key column").affinity;
    }),
    hasCollatedKey: schema.columns.some(({ isKey, definition }) => isKey && /\bCOLLATE\b/i.test(definition)),
    values: values.map(({ name, affinity, defaultValue }) => {
      const isHidden = hiddenColumns.some((column) => column.name === name);
      const column = isHidden ? hiddenName(name) : name;
      return { name, column, nameBytes: Buffer.from(name), affinity, defaultValue, isHidden };
    }),
    insertColumns: visibleColumns.map(({ name }) => name),
    writable: new Set(visibleColumns.map(({ name }) => name)),
    typed: new Map(visibleColumns.map((it) => [foldName(it.name), { name: it.name, kind: kindOf(it) }])),
    generated: schema.columns.filter(({ isGenerated }) => isGenerated).map(({ name }) => name),
    appColumn: schema.appColumn,
    appIndex: values.findIndex(({ name }) => name === schema.appColumn),
    appKeyIndex: schema.key.findIndex((name) => name === schema.appColumn),
    ownerIndex: values.findIndex(({ name }) => name === schema.ownerColumn),
  };
}
