/**
 * Loads the two competing states of a row: the incoming state from a peer's change, and the local state with the same
 * key. The peer may have another schema, so the row's table may be unknown here. Such an "unknown row" is still merged,
 * and is kept in encoded form in `unknownRows`.
 */
import { type Change, MalformedError, type SqlValue, type Stamp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Origins } from "../log/origins.ts";
import type { Owners } from "../owners/ownership.ts";
import type { DroppedNames } from "../rows/dropped-names.ts";
import type { RowChange } from "../rows/body-codec.ts";
import { decodeKey, encodeKey } from "../rows/row-codec.ts";
import { type DecodedState, decodeState, NO_TABLE } from "../rows/state-codec.ts";
import type { Clock } from "../rows/row-clock.ts";
import { otherSpellingOf, type StoredRow, type TableRows } from "../rows/rows.ts";
import { readTombstone, type Tombstone } from "../rows/tombstones.ts";
import type { UnknownRow, UnknownRows } from "../rows/unknown-rows.ts";
import type { DatabaseLimits } from "../sqlite/limits.ts";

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
  /** The row exactly as it was received, with its key and values still encoded. */
  readonly row: RowChange;
  /** The write's timestamp, together with its writer and transaction. The state with the greater stamp wins. */
  readonly stamp: Stamp;
  /** The number by which this replica refers to the database (origin) that wrote the row. */
  readonly originIndex: number;
  /** The decoded primary key. */
  readonly key: readonly SqlValue[];
  /** The row's local table. Undefined if the table is unknown here, or has a different number of key columns. */
  readonly rows: TableRows | undefined;
  /** The row's decoded values, without the values of dropped columns. Undefined for a deletion. */
  readonly decoded: DecodedState | undefined;
  /** The same values as `decoded`, but encoded. */
  readonly state: Uint8Array | undefined;
}

/** The local state of a row. All fields are undefined if the database has no record of the row. */
export interface LocalRow {
  /** The encoded key, if it is spelled differently here than in the incoming row. */
  readonly otherSpelling: Uint8Array | undefined;
  /** Set if the row is in its table. */
  readonly stored: StoredRow | undefined;
  /** Set if the row is in `unknownRows`. */
  readonly unknown: UnknownRow | undefined;
  /** Set if the row has been deleted. */
  readonly tombstone: Tombstone | undefined;
}

/** Decodes a peer's row. Returns undefined if its table was dropped, and throws `MalformedError` for invalid bytes. */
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
  // Decode the values even if the row will lose. Otherwise, a replica with a newer row would accept a malformed change
  // that other replicas reject.
  const shape = localTable?.table ?? NO_TABLE;
  const receivedValues = row.state && decodeState(shape, row.state, limits.rowBytesMax);
  if (dropped.isRowDropped(row.table, row.hlc)) return undefined;
  const stamp = { epoch: row.epoch, hlc: row.hlc, origin, version };
  const { decoded: keptValues, state: keptBytes } = dropped.cleanPeerRow(row, shape, receivedValues);
  return { row, stamp, originIndex, key, rows: localTable, decoded: keptValues, state: keptBytes };
}

/** Throws unless this replica would encode the key to the same bytes. With two encodings, one row would become two. */
function assertCanonicalKey(localTable: TableRows | undefined, key: readonly SqlValue[], keyBytes: Uint8Array): void {
  const keyAsStored = localTable === undefined ? key : localTable.storedKey(key);
  if (Buffer.compare(encodeKey(keyAsStored), keyBytes) === 0) return;
  if (localTable === undefined) throw new MalformedError("a key in another encoding than the canonical one");
  throw new MalformedError(`a key that ${localTable.table.name} would not keep as it is`);
}

export function readLocal({ db, unknownRows }: RowMergerParts, { row, key, rows: localTable }: IncomingRow): LocalRow {
  const { table } = row;
  const otherSpelling = otherSpellingOf(db, table, localTable, { key, keyBytes: row.key });
  const keyBytes = otherSpelling ?? row.key;
  const stored = localTable?.read(key, keyBytes);
  const unknown = stored === undefined ? unknownRows.read(db, table, keyBytes) : undefined;
  const liveRowTimestamp = stored?.clock ?? unknown?.clock;
  if (liveRowTimestamp !== undefined) return { otherSpelling, stored, unknown, tombstone: undefined };
  // The row is absent, or has no timestamp because someone inserted it directly into the SQLite file. In both cases, an
  // earlier deletion may have left a tombstone.
  return { otherSpelling, stored, unknown, tombstone: readTombstone(db, table, keyBytes) };
}

/** Returns the live row's timestamp, or else the tombstone's timestamp. */
export function localClock({ stored, unknown, tombstone }: LocalRow): Clock | undefined {
  return stored?.clock ?? unknown?.clock ?? tombstone;
}
