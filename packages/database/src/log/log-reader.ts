/**
 * Reads the change log, from which a transaction can be rebuilt for a peer that missed it. A transaction is identified
 * by its `origin` (this database's number for the writer) and its `version` (a sequence number).
 *
 * The log has only the keys that each transaction wrote, so the values are read from the rows themselves. Each row's
 * `clock` names the last transaction that wrote it, and so shows whether the row has been overwritten since. The reader
 * never writes, so it also works on read-only connections.
 */
import { ByteReader } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import type { UnknownRows } from "../rows/unknown-rows.ts";
import type { OwnershipMarks } from "../rows/ownership-marks.ts";
import { NAME_BYTES_MAX } from "../sqlite/limits.ts";
import type { RowChange } from "../rows/body-codec.ts";
import { hasOtherSpellings } from "../rows/key-spellings.ts";
import { decodeKey } from "../rows/row-codec.ts";
import { encodeState } from "../rows/state-codec.ts";
import type { Clock } from "../rows/row-clock.ts";
import type { TableRows } from "../rows/rows.ts";
import { readTombstone } from "../rows/tombstones.ts";

export interface LoggedKey {
  readonly table: string;
  readonly key: Uint8Array;
}

export interface LoggedVersion {
  readonly version: number;
  /** The keys of all rows that the version wrote, including rows that have since been overwritten. */
  readonly keys: LoggedKey[];
}

export class LogReader {
  readonly #db: Database;
  readonly #rows: ReadonlyMap<string, TableRows>;
  readonly #unknownRows: UnknownRows;
  readonly #marks: OwnershipMarks;
  readonly #read: PreparedStatement;

  constructor(db: Database, rows: ReadonlyMap<string, TableRows>, unknownRows: UnknownRows, marks: OwnershipMarks) {
    this.#db = db;
    this.#rows = rows;
    this.#unknownRows = unknownRows;
    this.#marks = marks;
    this.#read = db
      .prepare(
        "SELECT version, keys FROM _patina_log WHERE origin = ? AND version BETWEEN ? AND ? ORDER BY version, part",
      )
      .raw();
  }

  /** Lazily reads the versions from `low` to `high` in order. The connection must not write until iteration ends. */
  *versions(origin: number, low: number, high: number): Generator<LoggedVersion, void, void> {
    // A version with many keys has several consecutive entries, which are joined here.
    let logged: LoggedVersion | undefined;
    for (const [version, keys] of this.#read.iterate(origin, low, high) as Iterable<[number, Buffer]>) {
      if (logged !== undefined && logged.version !== version) yield logged;
      if (logged?.version !== version) logged = { version, keys: [] };
      logged.keys.push(...decodeKeys(keys));
    }
    if (logged !== undefined) yield logged;
  }

  /** The row, if it still has the state that this version wrote. */
  readIfCurrent(origin: number, version: number, logged: LoggedKey): RowChange | undefined {
    const row = this.#readRow(origin, version, logged);
    // A row may have a mark, which records its last change of owner or a deleted row's owner. Peers need that too.
    const mark = row && this.#marks.read(this.#db, row.table, row.key, row.epoch);
    return row && mark ? { ...row, ...mark } : row;
  }

  /** Whether `readIfCurrent` would find the row. */
  isCurrent(origin: number, version: number, logged: LoggedKey): boolean {
    const rows = this.#rows.get(logged.table);
    const keyValues = decodeKey(logged.key, logged.key.length);
    // Try a fast query first. It gives undefined if the row is not in its table, for example because it was deleted.
    const isWrittenByVersion =
      rows?.table.key.length === keyValues.length ? rows.isWrittenBy(keyValues, origin, version) : undefined;
    return isWrittenByVersion ?? this.#readRow(origin, version, logged) !== undefined;
  }

  /** Looks for the key in its table, among the rows that the schema has no table for, and among the deleted rows. */
  #readRow(origin: number, version: number, { table, key }: LoggedKey): RowChange | undefined {
    const isOfVersion = (clock: Clock): boolean => clock.origin === origin && clock.version === version;
    const rows = this.#rows.get(table);
    const keyValues = decodeKey(key, key.length);
    // A key with a different number of columns belongs to another definition of the table.
    const fits = rows?.table.key.length === keyValues.length;
    // The row's hash covers the spelling that the table has, which need not be the logged one.
    const isAmbiguous = fits && hasOtherSpellings(keyValues, rows.table);
    const storedKey = isAmbiguous ? (rows.spellingInTable(keyValues)?.keyBytes ?? key) : key;
    const row = fits ? rows.read(keyValues, storedKey) : undefined;
    if (rows !== undefined && row?.clock !== undefined) {
      if (!isOfVersion(row.clock)) return undefined;
      const { epoch, hlc } = row.clock;
      return { table, key: storedKey, epoch, hlc, state: encodeState(rows.table, row.values, row.unknownColumns) };
    }
    const unknownRow = this.#unknownRows.read(this.#db, table, key);
    if (unknownRow !== undefined && isOfVersion(unknownRow.clock)) {
      const { epoch, hlc } = unknownRow.clock;
      return { table, key, epoch, hlc, state: unknownRow.state };
    }
    const tombstone = readTombstone(this.#db, table, key);
    if (tombstone === undefined || !isOfVersion(tombstone)) return undefined;
    const { epoch, hlc, app } = tombstone;
    return { table, key, epoch, hlc, state: undefined, app };
  }
}

/** Decodes a log entry, which repeats this group: a table's name, a count, and that many keys. */
export function decodeKeys(bytes: Uint8Array): LoggedKey[] {
  const reader = new ByteReader(bytes);
  const keys: LoggedKey[] = [];
  while (!reader.isAtEnd) {
    const table = reader.text(NAME_BYTES_MAX);
    for (let left = reader.count(bytes.length); left > 0; left--) keys.push({ table, key: reader.bytes(bytes.length) });
  }
  return keys;
}
