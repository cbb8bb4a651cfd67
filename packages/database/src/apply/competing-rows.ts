/**
 * Loads the two states of a row that `RowMerger` compares: the incoming one, which is decoded from a peer's change, and
 * the local one with the same key. The peer may have another schema, so the row's table may be unknown here. Such a row
 * is still merged, and is kept in encoded form in a side table.
 */
import { type Change, MalformedError, type SqlValue, type Stamp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Origins } from "../log/origins.js";
import type { Owners } from "../owners/ownership.js";
import type { DroppedNames } from "../rows/dropped-names.js";
import type { RowChange } from "../rows/body-codec.js";
import { decodeKey, encodeKey } from "../rows/row-codec.js";
import { type DecodedState, decodeState, NO_TABLE } from "../rows/state-codec.js";
import type { Clock } from "../rows/row-clock.js";
import type { StoredRow, TableRows } from "../rows/rows.js";
import { readTombstone, type Tombstone } from "../rows/tombstones.js";
import type { UnknownRow, UnknownRows } from "../rows/unknown-rows.js";
import type { DatabaseLimits } from "../sqlite/limits.js";

export interface RowMergerParts {
  readonly db: Database;
  /** The schema's tables by name. A `TableRows` is the handle through which one table is read and written. */
  readonly rows: ReadonlyMap<string, TableRows>;
  readonly unknownRows: UnknownRows;
  /** The tables and columns that schema changes have dropped. */
  readonly dropped: DroppedNames;
  readonly origins: Origins;
  readonly owners: Owners;
  readonly limits: DatabaseLimits;
}

export interface IncomingRow {
  /** The row exactly as it was received. The fields below are derived from it and its change. */
  readonly row: RowChange;
  /** Decides which row wins: its changes of owner (`epoch`), time (`hlc`), writer and transaction number. */
  readonly stamp: Stamp;
  /** The number by which this replica refers to the database (origin) that wrote the row. */
  readonly originIndex: number;
  readonly key: readonly SqlValue[];
  /** The row's local table. Undefined if this schema has no such table, or its key has another number of columns. */
  readonly rows: TableRows | undefined;
  /** The row's values, without those of dropped columns. Undefined for a deletion. */
  readonly decoded: DecodedState | undefined;
  /** `decoded` as bytes. */
  readonly state: Uint8Array | undefined;
}

/**
 * The local state of a row, which is stored in its table, kept as a row of an unknown table, or deleted. All three
 * fields are undefined if the database has no record of the row.
 */
export interface LocalRow {
  readonly stored: StoredRow | undefined;
  readonly unknown: UnknownRow | undefined;
  readonly tombstone: Tombstone | undefined;
}

/** Returns undefined for a row of a dropped table. Throws `MalformedError` for invalid bytes. */
export function decodeIncoming(
  { rows: tables, dropped, limits }: RowMergerParts,
  { origin, version }: Change,
  originIndex: number,
  row: RowChange,
): IncomingRow | undefined {
  const key = decodeKey(row.key, limits.rowBytesMax);
  const tableOfSameName = tables.get(row.table);
  const doesKeyFit = tableOfSameName?.table.key.length === key.length;
  const localTable = doesKeyFit ? tableOfSameName : undefined;
  assertCanonicalKey(localTable, key, row.key);
  // The state is decoded even if it will lose, so that every replica rejects a malformed change, whatever rows it has.
  const shape = localTable?.table ?? NO_TABLE;
  const receivedValues = row.state && decodeState(shape, row.state, limits.rowBytesMax);
  if (dropped.isRowDropped(row.table, row.hlc)) return undefined;
  const stamp = { epoch: row.epoch, hlc: row.hlc, origin, version };
  const { decoded: keptValues, state: keptBytes } = dropped.strip(row, shape, receivedValues);
  return { row, stamp, originIndex, key, rows: localTable, decoded: keptValues, state: keptBytes };
}

/** A key must have the same bytes on every member, or one row would become two. */
function assertCanonicalKey(localTable: TableRows | undefined, key: readonly SqlValue[], keyBytes: Uint8Array): void {
  const keyAsStored = localTable === undefined ? key : localTable.storedKey(key);
  if (Buffer.compare(encodeKey(keyAsStored), keyBytes) === 0) return;
  if (localTable === undefined) throw new MalformedError("a key in another encoding than the canonical one");
  throw new MalformedError(`a key that ${localTable.table.name} would not keep as it is`);
}

export function readLocal({ db, unknownRows }: RowMergerParts, { row, key, rows: localTable }: IncomingRow): LocalRow {
  const { table, key: keyBytes } = row;
  const stored = localTable?.read(key, keyBytes);
  const unknown = stored === undefined ? unknownRows.read(db, table, keyBytes) : undefined;
  const liveRowTimestamp = stored?.clock ?? unknown?.clock;
  if (liveRowTimestamp !== undefined) return { stored, unknown, tombstone: undefined };
  // The row is absent, or was inserted directly into the SQLite file. In both cases, its key may have a tombstone.
  return { stored, unknown, tombstone: readTombstone(db, table, keyBytes) };
}

/**
 * Returns the timestamp of the local state. A row that was inserted directly into the SQLite file has no timestamp, and
 * can exist alongside a tombstone for the same key.
 */
export function localClock({ stored, unknown, tombstone }: LocalRow): Clock | undefined {
  return stored?.clock ?? unknown?.clock ?? tombstone;
}
