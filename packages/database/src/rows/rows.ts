/**
 * Reads and writes the rows of one table by key. This is the lowest layer under both local writes and replicated
 * changes. The data of one key can be in three places:
 *
 * - The table has the live row: its values, and its "clock" (the time and writer of its last change, and its hash).
 * - Side tables have "unknown" columns or whole rows, which a peer sent and the local schema has no place for.
 * - The tombstones have the clock of a deleted row.
 *
 * The table is addressed by the key's values (`key`), and the other two places by their encoded form (`keyBytes`).
 */
import { type Hlc, must, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { isSameValue, isStoredAsIs } from "../tables/affinity.ts";
import type { UnknownRows, UnknownRow } from "./unknown-rows.ts";
import type { UnknownColumn, UnknownColumns } from "./unknown-columns.ts";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.ts";
import { raiseAppTimestamp } from "./app-high.ts";
import { encodeKey } from "./row-codec.ts";
import type { DecodedState } from "./state-codec.ts";
import { quoteName } from "../sql/tokens.ts";
import { assertStoredText } from "./unicode.ts";
import { dropTombstone, putTombstone, readTombstone, type Tombstone } from "./tombstones.ts";
import { KeyProbe } from "./key-probe.ts";
import { RoleColumns } from "./role-columns.ts";
import { type Clock, clockOf, type HashedClock } from "./row-clock.ts";
import { TableStatements } from "./table-statements.ts";
import { hasOtherSpellings, isSameSpelling, spelled, type SpelledKey } from "./key-spellings.ts";
import { keyOrder } from "./key-sql.ts";
import { sideSpelling } from "./side-spellings.ts";

export interface StoredRow {
  /** One value for each non-key column, in the table's order. The array may continue with the clock columns. */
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

export function createTableAccessors(
  db: Database,
  tables: readonly Table[],
  unknownData: UnknownData,
): Map<string, TableRows> {
  return new Map(tables.map((table) => [table.name, new TableRows(db, table, unknownData)]));
}

/** Accesses one table's rows. The base class holds `table`, and reads special columns, such as a row's owner. */
export class TableRows extends RoleColumns {
  readonly #sql: TableStatements;
  readonly #keyProbe: KeyProbe;
  readonly #db: Database;
  readonly #unknownData: UnknownData;

  constructor(db: Database, table: Table, unknownData: UnknownData) {
    super(table);
    this.#db = db;
    this.#unknownData = unknownData;
    this.#sql = new TableStatements(db, table);
    this.#keyProbe = new KeyProbe(db, table);
  }

  /**
   * Returns the key as SQLite would store it. For example, a TEXT column turns 5 into '5'. Always encode this form, or
   * one row could be replicated under two different keys.
   */
  storedKey(key: readonly SqlValue[]): readonly SqlValue[] {
    return this.#keyProbe.stored(key);
  }

  /** Returns the spelling under which the key has a row, an unknown row or a tombstone, or else the key as it is. */
  locate(key: readonly SqlValue[]): SpelledKey {
    if (!hasOtherSpellings(key, this.table)) return spelled(key);
    return this.spellingInTable(key) ?? this.spellingInSideTables(key) ?? spelled(key);
  }

  spellingInTable(key: readonly SqlValue[]): SpelledKey | undefined {
    const stored = this.#sql.readKey.on(this.#db).get(...key) as SqlValue[] | undefined;
    return stored && spelled(stored);
  }

  spellingInSideTables(key: readonly SqlValue[]): SpelledKey | undefined {
    return sideSpelling(this.#db, this.table.name, this.table, key);
  }

  /** Gives the key's row, if the table has one, this spelling. Its hash and the side tables are left to the caller. */
  respell(key: readonly SqlValue[]): void {
    this.#sql.respell.on(this.#db).run(...key, ...key);
  }

  /** Finds the row under any spelling of the key, but its unknown columns only under `keyBytes`. */
  read(key: readonly SqlValue[], keyBytes: Uint8Array): StoredRow | undefined {
    const row = this.#sql.read.on(this.#db).get(...key) as SqlValue[] | undefined;
    if (row === undefined) return undefined;
    const { name, values: nonKeyColumns } = this.table;
    return {
      values: row,
      clock: clockOf(row, nonKeyColumns.length),
      unknownColumns: this.#unknownData.columns.read(this.#db, name, keyBytes),
    };
  }

  /**
   * Whether the row was last written by transaction number `version` of the writer `origin`. Returns undefined if there
   * is no row with a timestamp. Much faster than `read`.
   */
  isWrittenBy(key: readonly SqlValue[], origin: number, version: number): boolean | undefined {
    const matches = this.#sql.isWrittenBy.on(this.#db).get(origin, version, ...key) as number | undefined;
    return matches === undefined ? undefined : matches === 1;
  }

  /** Reads an unknown row: a whole row that is in a side table because it does not fit this table's definition. */
  readUnknown(keyBytes: Uint8Array): UnknownRow | undefined {
    return this.#unknownData.rows.read(this.#db, this.table.name, keyBytes);
  }

  /** Deletes the row's data from the side tables, and then stores any given `unknownColumns` in its place. */
  resetUnknownData(keyBytes: Uint8Array, unknownColumns: readonly UnknownColumn[] = []): void {
    this.#unknownData.columns.put(this.#db, this.table.name, keyBytes, unknownColumns);
    this.#unknownData.rows.drop(this.#db, this.table.name, keyBytes);
  }

  /**
   * Writes a row that a peer has sent, over the `current` one if there is any. Returns the values as stored, and throws
   * if SQLite rejects the row.
   */
  putPeerRow(
    key: readonly SqlValue[],
    keyBytes: Uint8Array,
    { values, unknownColumns }: DecodedState,
    clock: HashedClock,
    current?: StoredRow,
  ): readonly SqlValue[] {
    if (current === undefined) this.upsert(key, values, clock);
    else this.update(key, changedColumns(current.values, values), values, clock);
    const { values: columns } = this.table; // A table's `values` are the definitions of its non-key columns.
    // If the peer sent '5' for an INTEGER column, SQLite has just stored 5, and the row no longer matches its hash.
    const mayBeConverted = values.some((value, i) => !isStoredAsIs(value, must(columns[i], "a column").affinity));
    if (mayBeConverted) return this.#undoConversions(key, keyBytes, values, unknownColumns, clock);
    this.resetUnknownData(keyBytes, unknownColumns);
    return values;
  }

  /**
   * Makes a row match its hash again. Each column whose value SQLite has converted gets its default, and the peer's
   * original value is stored as an unknown column. Returns the values that are now in the table.
   */
  #undoConversions(
    key: readonly SqlValue[],
    keyBytes: Uint8Array,
    values: readonly SqlValue[],
    unknownColumns: readonly UnknownColumn[],
    clock: HashedClock,
  ): readonly SqlValue[] {
    const { values: columns } = this.table;
    const storedValues = must(this.read(key, keyBytes), "a row just written").values;
    const convertedColumns = changedColumns(storedValues, values);
    const valuesInTable = [...values];
    const originalValues: UnknownColumn[] = [];
    for (const i of convertedColumns) {
      const { name, defaultValue } = must(columns[i], "a column");
      valuesInTable[i] = defaultValue;
      originalValues.push([name, values[i] ?? null]);
    }
    if (convertedColumns.length > 0) this.update(key, convertedColumns, valuesInTable, clock);
    const sortedByName = [...unknownColumns, ...originalValues].sort((a, b) => (a[0] < b[0] ? -1 : 1));
    this.resetUnknownData(keyBytes, sortedByName);
    return valuesInTable;
  }

  /** Throws `bad-request` if a user's SQL has stored text that is not valid UTF-8. */
  assertValidUtf8(key: readonly SqlValue[], values: readonly SqlValue[]): void {
    assertStoredText(this.#db, this.table, key, values);
  }

  upsert(key: readonly SqlValue[], values: readonly SqlValue[], clock: HashedClock): void {
    const { epoch, hlc, origin, version, hash } = clock;
    this.#sql.upsert.on(this.#db).run(...key, ...values, epoch, hlc, origin, version, hash);
  }

  /** Writes only the changed columns, since SQLite updates the index of every column that is set. */
  update(key: readonly SqlValue[], changed: readonly number[], values: readonly SqlValue[], clock: HashedClock): void {
    const { epoch, hlc, origin, version, hash } = clock;
    const set = changed.map((column) => values[column]);
    this.#sql.update(changed).run(...set, epoch, hlc, origin, version, hash, ...key);
  }

  /** Sets the clock of a row that users' SQL has written. */
  setClock(key: readonly SqlValue[], clock: HashedClock): void {
    this.#sql.stamp.on(this.#db).run(clock.epoch, clock.hlc, clock.origin, clock.version, clock.hash, ...key);
  }

  delete(key: readonly SqlValue[]): void {
    this.#sql.delete.on(this.#db).run(...key);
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

  /**
   * Records the time (`hlc`) at which a row left `oldApp`, if the row's app has changed. An app's latest change is
   * normally the highest timestamp of its rows. If the newest row of `blog` moves to `shop`, the remaining rows of
   * `blog` are all older. The recorded time keeps the latest change of `blog` from moving backwards.
   */
  recordIfRowLeftApp(oldApp: string | undefined, newApp: string | undefined, hlc: Hlc): void {
    if (oldApp !== undefined && oldApp !== newApp) raiseAppTimestamp(this.#db, this.table.name, oldApp, hlc);
  }
}

/**
 * Returns the encoded key under which the database has a state of this key, if that is another spelling. `rows` is
 * undefined if the schema has no table for the key.
 */
export function otherSpellingOf(
  db: Database,
  table: string,
  rows: TableRows | undefined,
  { key, keyBytes }: SpelledKey,
): Uint8Array | undefined {
  if (!hasOtherSpellings(key, rows?.table)) return undefined;
  const stored = rows === undefined ? sideSpelling(db, table, undefined, key) : rows.locate(key);
  return stored === undefined || isSameSpelling(stored.keyBytes, keyBytes) ? undefined : stored.keyBytes;
}

/** Returns the indexes of the columns that differ between two states of a row. */
export function changedColumns(before: readonly SqlValue[], after: readonly SqlValue[]): number[] {
  const changed: number[] = [];
  for (let i = 0; i < after.length; i++) if (!isSameValue(before[i] ?? null, after[i] ?? null)) changed.push(i);
  return changed;
}

/** Yields every row of a table. The rows are found through the key's index, as in a normal lookup. */
export function* eachRow(
  db: Database,
  table: Table,
  unknownColumns: UnknownColumns,
): Generator<StoredRow & { readonly key: readonly SqlValue[]; readonly keyBytes: Uint8Array }, void, void> {
  const keyColumns = table.key.map(quoteName);
  // The key comes first, so SQLite reads it from the index before it reads the row. That exposes a damaged index entry.
  const columns = [...keyColumns, ...table.values.map(({ column }) => quoteName(column)), ...CLOCK_COLUMNS];
  const order = keyOrder(table.key);
  const sql = `SELECT ${columns.join(", ")} FROM ${quoteName(table.rowsTable)} ORDER BY ${order}`;
  for (const row of db.prepare(sql).raw().safeIntegers(true).iterate() as Iterable<SqlValue[]>) {
    const key = row.slice(0, keyColumns.length);
    const keyBytes = encodeKey(key);
    const values = row.slice(keyColumns.length);
    const clock = clockOf(values, table.values.length);
    yield { key, keyBytes, values, clock, unknownColumns: unknownColumns.read(db, table.name, keyBytes) };
  }
}
