/**
 * Reads and writes the rows of one table by key. This is the lowest layer under both local writes and replicated
 * changes. Besides its values, each row stores a "clock": the timestamp and the writer of its last change, and the
 * row's hash. Statements are compiled on first use.
 */
import { type Hlc, must, type SqlValue } from "@patina/base";
import { WORKER_COLUMN } from "@patina/endpoints";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { isSameValue, isStoredAsIs } from "../tables/affinity.js";
import type { UnknownRows, UnknownRow } from "./unknown-rows.js";
import type { UnknownColumn, UnknownColumns } from "./unknown-columns.js";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.js";
import { raiseAppHigh } from "./app-high.js";
import { type DecodedState, decodeState, encodeKey } from "./row-codec.js";
import { SharedStatement } from "../sqlite/shared-statement.js";
import { quoteName } from "../sql/tokens.js";
import { assertStoredText } from "./unicode.js";
import { dropTombstone, putTombstone, readTombstone, type Tombstone } from "./tombstones.js";

/** A row's timestamp as the file stores it. `origin` is the writer's index in `_patina_origins`. */
export interface Clock {
  readonly epoch: number;
  readonly hlc: Hlc;
  readonly origin: number;
  readonly version: number;
}

export interface HashedClock extends Clock {
  readonly hash: bigint;
}

/** A placeholder clock for a row that has been written, and gets its timestamp later in the same transaction. */
export const UNSTAMPED: HashedClock = { epoch: 0, hlc: 0n, origin: 0, version: 0, hash: 0n };

export interface StoredRow {
  /** The values in the order of `table.values`. The array may continue with the clock columns. */
  readonly values: readonly SqlValue[];
  /** Undefined for a row that was inserted and has no timestamp yet. */
  readonly clock: HashedClock | undefined;
  /** Values of columns that the schema does not have. */
  readonly unknownColumns: readonly UnknownColumn[];
}

/** Data for tables and columns that the schema lacks. It is kept in side tables until a later schema adds them. */
export interface UnknownData {
  readonly columns: UnknownColumns;
  readonly rows: UnknownRows;
}

/** UPDATE statements are cached by the columns that they set. Clients typically use only a few combinations. */
const UPDATES_CACHED_MAX = 64;

export class TableRows {
  readonly table: Table;
  readonly #read: SharedStatement;
  readonly #readWriter: SharedStatement;
  readonly #upsert: SharedStatement;
  readonly #stamp: SharedStatement;
  readonly #delete: SharedStatement;
  readonly #keyProbe: KeyProbe;
  readonly #db: Database;
  readonly #unknownData: UnknownData;
  /** The cached UPDATE statements, keyed by the columns that they set, oldest first. */
  readonly #updates = new Map<string, PreparedStatement>();

  constructor(db: Database, table: Table, unknownData: UnknownData) {
    this.#db = db;
    this.#unknownData = unknownData;
    this.table = table;
    const rows = quoteName(table.rowsTable);
    const values = table.values.map(({ column }) => quoteName(column));
    const key = table.key.map(quoteName);
    const where = key.map((name) => `${name} = ?`).join(" AND ");
    const allColumns = [...key, ...values, ...CLOCK_COLUMNS];
    const updates = [...values, ...CLOCK_COLUMNS].map((name) => `${name} = excluded.${name}`).join(", ");
    const raw = (statement: PreparedStatement): PreparedStatement => statement.raw().safeIntegers(true);
    this.#read = new SharedStatement(
      `SELECT ${[...values, ...CLOCK_COLUMNS].join(", ")} FROM ${rows} WHERE ${where}`,
      raw,
    );
    const [, , origin, version, hash] = CLOCK_COLUMNS;
    this.#readWriter = new SharedStatement(
      `SELECT ${origin} = ? AND ${version} = ? FROM ${rows} WHERE ${where} AND ${hash} IS NOT NULL`,
      (statement) => statement.pluck(),
    );
    this.#upsert = new SharedStatement(
      `INSERT INTO ${rows} (${allColumns.join(", ")}) VALUES (${allColumns.map(() => "?").join(", ")})
       ON CONFLICT (${key.join(", ")}) DO UPDATE SET ${updates}`,
    );
    this.#stamp = new SharedStatement(
      `UPDATE ${rows} SET ${CLOCK_COLUMNS.map((name) => `${name} = ?`).join(", ")} WHERE ${where}`,
    );
    this.#delete = new SharedStatement(`DELETE FROM ${rows} WHERE ${where}`);
    this.#keyProbe = new KeyProbe(db, table);
  }

  /**
   * Returns the key as SQLite would store it. For example, a TEXT column turns 5 into '5'. Always encode this form, or
   * one row could be replicated under two different keys.
   */
  storedKey(key: readonly SqlValue[]): readonly SqlValue[] {
    return this.#keyProbe.stored(key);
  }

  read(key: readonly SqlValue[], keyBytes: Uint8Array): StoredRow | undefined {
    const row = this.#read.on(this.#db).get(...key) as SqlValue[] | undefined;
    if (row === undefined) return undefined;
    const { name, values } = this.table;
    return {
      values: row,
      clock: clockOf(row, values.length),
      unknownColumns: this.#unknownData.columns.read(this.#db, name, keyBytes),
    };
  }

  /** Whether this version wrote the row, or undefined if there is no row with a timestamp. Much faster than `read`. */
  isWrittenBy(key: readonly SqlValue[], origin: number, version: number): boolean | undefined {
    const matches = this.#readWriter.on(this.#db).get(origin, version, ...key) as number | undefined;
    return matches === undefined ? undefined : matches === 1;
  }

  /** Reads the row from the side table, where it is kept if it does not fit this table's definition. */
  readUnknown(keyBytes: Uint8Array): UnknownRow | undefined {
    return this.#unknownData.rows.read(this.#db, this.table.name, keyBytes);
  }

  /** Clears the row's data from the side tables when a new state replaces it, and stores `unknownColumns` instead. */
  clearUnknown(keyBytes: Uint8Array, unknownColumns: readonly UnknownColumn[] = []): void {
    this.#unknownData.columns.put(this.#db, this.table.name, keyBytes, unknownColumns);
    this.#unknownData.rows.drop(this.#db, this.table.name, keyBytes);
  }

  /**
   * Writes a replicated row without altering any value. If SQLite would convert a value to its column's type, which
   * would change the row's hash, the value is kept as an unknown column instead. Returns the values as stored, and
   * throws if SQLite rejects the row.
   */
  putState(
    key: readonly SqlValue[],
    keyBytes: Uint8Array,
    { values, unknownColumns }: DecodedState,
    clock: HashedClock,
    current?: StoredRow,
  ): readonly SqlValue[] {
    if (current === undefined) this.upsert(key, values, clock);
    else this.update(key, changedColumns(current.values, values), values, clock);
    const { values: columns } = this.table;
    if (values.every((value, i) => isStoredAsIs(value, must(columns[i], "a column").affinity))) {
      this.clearUnknown(keyBytes, unknownColumns);
      return values;
    }
    // Some values may have been converted. Read the row back, reset each converted column to its default, and keep the
    // original value as an unknown column.
    const storedValues = must(this.read(key, keyBytes), "a row just written").values;
    const convertedColumns = changedColumns(storedValues, values);
    const fitting = values.map((value, i) =>
      convertedColumns.includes(i) ? must(columns[i], "a column").defaultValue : value,
    );
    if (convertedColumns.length > 0) this.update(key, convertedColumns, fitting, clock);
    const unfit = convertedColumns.map((i): UnknownColumn => [must(columns[i], "a column").name, values[i] ?? null]);
    this.clearUnknown(
      keyBytes,
      [...unknownColumns, ...unfit].sort((a, b) => (a[0] < b[0] ? -1 : 1)),
    );
    return fitting;
  }

  /** Throws `bad-request` if a user's SQL has stored text that is not valid UTF-8. */
  assertText(key: readonly SqlValue[], values: readonly SqlValue[]): void {
    assertStoredText(this.#db, this.table, key, values);
  }

  upsert(key: readonly SqlValue[], values: readonly SqlValue[], clock: HashedClock): void {
    this.#upsert.on(this.#db).run(...key, ...values, clock.epoch, clock.hlc, clock.origin, clock.version, clock.hash);
  }

  /** Writes only the changed columns, since SQLite updates the index of every column that is set. */
  update(key: readonly SqlValue[], changed: readonly number[], values: readonly SqlValue[], clock: HashedClock): void {
    const { epoch, hlc, origin, version, hash } = clock;
    const set = changed.map((column) => values[column]);
    this.#updateOf(changed).run(...set, epoch, hlc, origin, version, hash, ...key);
  }

  #updateOf(changed: readonly number[]): PreparedStatement {
    const cacheKey = changed.join(",");
    const cached = this.#updates.get(cacheKey);
    if (cached !== undefined) return cached;
    const { values, key, rowsTable } = this.table;
    const columns = changed.map((column) => quoteName(must(values[column], "a column").column)).concat(CLOCK_COLUMNS);
    const statement = this.#db.prepare(
      `UPDATE ${quoteName(rowsTable)} SET ${columns.map((name) => `${name} = ?`).join(", ")}
       WHERE ${key.map((name) => `${quoteName(name)} = ?`).join(" AND ")}`,
    );
    const [oldest] = this.#updates.keys();
    if (this.#updates.size >= UPDATES_CACHED_MAX && oldest !== undefined) this.#updates.delete(oldest);
    this.#updates.set(cacheKey, statement);
    return statement;
  }

  /** Sets the clock of a row that users' SQL has written. */
  stamp(key: readonly SqlValue[], clock: HashedClock): void {
    this.#stamp.on(this.#db).run(clock.epoch, clock.hlc, clock.origin, clock.version, clock.hash, ...key);
  }

  delete(key: readonly SqlValue[]): void {
    this.#delete.on(this.#db).run(...key);
  }

  tombstone(keyBytes: Uint8Array): Tombstone | undefined {
    return readTombstone(this.#db, this.table.name, keyBytes);
  }

  putTombstone(keyBytes: Uint8Array, clock: Clock, app: string | undefined): void {
    putTombstone(this.#db, this.table.name, keyBytes, { ...clock, app });
  }

  dropTombstone(keyBytes: Uint8Array): void {
    dropTombstone(this.#db, this.table.name, keyBytes);
  }

  /** If a row leaves the app `before`, records the timestamp for that app, since none of its rows will carry it. */
  noteAppLeft(before: string | undefined, after: string | undefined, hlc: Hlc): void {
    if (before !== undefined && before !== after) raiseAppHigh(this.#db, this.table.name, before, hlc);
  }

  /** The app of a row; undefined if there is no row, or its table has no app column. */
  appOf(key: readonly SqlValue[], values: readonly SqlValue[] | undefined): string | undefined {
    const { appIndex, appKeyIndex } = this.table;
    // The app column is either among the values or part of the key. An index of -1 means that it is not there.
    const app = appKeyIndex === -1 ? values?.[appIndex] : values && key[appKeyIndex];
    return app === null || app === undefined ? undefined : String(app);
  }

  /** The owner of a row with these values; undefined if it has none, or its table has no owner column. */
  ownerOf(values: readonly SqlValue[] | undefined): string | undefined {
    return ownerName(values?.[this.table.ownerIndex]);
  }

  /** The column that names a row's worker: the owner column, or else `WORKER_COLUMN` in a table with an app column. */
  get workerColumn(): string | undefined {
    const { values, ownerIndex, appColumn, writable, isHidden, name } = this.table;
    if (isHidden || name.startsWith("_patina_")) return undefined;
    return (
      values[ownerIndex]?.name ?? (appColumn !== undefined && writable.has(WORKER_COLUMN) ? WORKER_COLUMN : undefined)
    );
  }

  workerOf(key: readonly SqlValue[], values: readonly SqlValue[]): string | undefined {
    const { workerColumn: column, table } = this;
    if (column === undefined) return undefined;
    // The column is either part of the key or among the values.
    return ownerName(key[table.key.indexOf(column)] ?? values[table.values.findIndex(({ name }) => name === column)]);
  }

  /** The owner of a row that is kept beside its table. */
  ownerOfUnknown({ state }: UnknownRow): string | undefined {
    if (this.table.ownerIndex === -1) return undefined;
    return this.ownerOf(decodeState(this.table, state, state.length).values);
  }
}

/** Converts the value of an owner column to a worker's name. Empty text and null mean that there is no owner. */
export function ownerName(value: SqlValue | undefined): string | undefined {
  return value === null || value === undefined || value === "" ? undefined : String(value);
}

/**
 * Finds out how SQLite stores a key's values. Most values obviously stay as they are and cost nothing. Others are
 * written to a TEMP table with the types of the key columns, so SQLite's own rules apply.
 */
class KeyProbe {
  readonly #db: Database;
  readonly #table: Table;
  #statements: Record<"insert" | "read" | "clear", PreparedStatement> | undefined;

  constructor(db: Database, table: Table) {
    this.#db = db;
    this.#table = table;
  }

  stored(key: readonly SqlValue[]): readonly SqlValue[] {
    const { keyAffinities } = this.#table;
    if (key.every((value, i) => isStoredAsIs(value, must(keyAffinities[i], "an affinity")))) return key;
    this.#create(); // This runs every time, because a rollback may have removed the TEMP table again.
    const { insert, read, clear } = (this.#statements ??= this.#prepare());
    insert.run(...key);
    const stored = must(read.get(), "a key just written") as SqlValue[];
    clear.run();
    return stored;
  }

  get #name(): string {
    return `temp.${quoteName(`_patina_key_${this.#table.name}`)}`;
  }

  #create(): void {
    const columns = this.#table.key.map(quoteName).join(", ");
    const rows = `main.${quoteName(this.#table.rowsTable)}`;
    this.#db.exec(`CREATE TABLE IF NOT EXISTS ${this.#name} AS SELECT ${columns} FROM ${rows} WHERE 0`);
  }

  #prepare(): Record<"insert" | "read" | "clear", PreparedStatement> {
    const { key } = this.#table;
    return {
      insert: this.#db.prepare(`INSERT INTO ${this.#name} VALUES (${key.map(() => "?").join(", ")})`),
      read: this.#db
        .prepare(`SELECT ${key.map(quoteName).join(", ")} FROM ${this.#name}`)
        .raw()
        .safeIntegers(true),
      clear: this.#db.prepare(`DELETE FROM ${this.#name}`),
    };
  }
}

/** The columns that differ between two states of a row. */
export function changedColumns(before: readonly SqlValue[], after: readonly SqlValue[]): number[] {
  const changed: number[] = [];
  for (let i = 0; i < after.length; i++) if (!isSameValue(before[i] ?? null, after[i] ?? null)) changed.push(i);
  return changed;
}

/**
 * Reads the five clock columns that begin at index `at`. Returns undefined if the hash is not set, as after a plain
 * INSERT.
 */
export function clockOf(row: readonly SqlValue[], at: number): HashedClock | undefined {
  const hash = row[at + 4];
  if (typeof hash !== "bigint") return undefined;
  return {
    epoch: Number(row[at]),
    hlc: row[at + 1] as bigint,
    origin: Number(row[at + 2]),
    version: Number(row[at + 3]),
    hash,
  };
}

export function rowsOf(db: Database, tables: readonly Table[], unknownData: UnknownData): Map<string, TableRows> {
  return new Map(tables.map((table) => [table.name, new TableRows(db, table, unknownData)]));
}

/** Every row of a table, found through the key's index, as readers find them. */
export function* eachRow(
  db: Database,
  table: Table,
  unknownColumns: UnknownColumns,
): Generator<StoredRow & { readonly key: readonly SqlValue[]; readonly keyBytes: Uint8Array }, void, void> {
  const keyColumns = table.key.map(quoteName);
  // The key comes first, so SQLite reads it from the index before it reads the row. That exposes a damaged index entry.
  const columns = [...keyColumns, ...table.values.map(({ column }) => quoteName(column)), ...CLOCK_COLUMNS];
  const order = keyColumns.join(", ");
  const sql = `SELECT ${columns.join(", ")} FROM ${quoteName(table.rowsTable)} ORDER BY ${order}`;
  for (const row of db.prepare(sql).raw().safeIntegers(true).iterate() as Iterable<SqlValue[]>) {
    const key = row.slice(0, keyColumns.length);
    const keyBytes = encodeKey(key);
    const values = row.slice(keyColumns.length);
    const clock = clockOf(values, table.values.length);
    yield { key, keyBytes, values, clock, unknownColumns: unknownColumns.read(db, table.name, keyBytes) };
  }
}
