/**
 * Encodes rows as bytes, and decodes them. This format is used for the body of a replicated change, and as the input of
 * a row's hash. A row's `state` is the values of its non-key columns, and `hlc` is its timestamp.
 *
 *   body   := count, row…
 *   row    := flags u8 (1 = tombstone, 2 = own hlc, 4 = app, 8 = owner, 16 = cut), epoch, [hlc u64], table text,
 *             key bytes, [state bytes], [app text], [owner text], [cut: hlc u64, origin 24 bytes, version]
 *   key    := value…                                 in key order
 *   state  := count, (column text, value)…           sorted by name; columns at their default are left out
 *
 * Because defaults are left out, adding a column changes no row's bytes or hash until the column is written.
 */
import {
  ByteReader,
  ByteWriter,
  type HandoverStamp,
  type Hlc,
  MalformedError,
  must,
  ORIGIN_ID_LENGTH,
  readHlc,
  readValue,
  type SqlValue,
  type Stamp,
  VERSION_MAX,
  writeValue,
} from "@patina/base";
import xxhash from "xxhash-wasm";
import type { UnknownColumn } from "./unknown-columns.js";
import type { Table } from "../tables/layout.js";
import { NAME_BYTES_MAX } from "../sqlite/limits.js";

/** One row of a change. An undefined `state` is a deletion. */
export interface RowChange {
  readonly table: string;
  readonly key: Uint8Array;
  readonly epoch: number;
  readonly hlc: Hlc;
  readonly state: Uint8Array | undefined;
  /** For a deletion: the app of the deleted row, since a receiver may never have had the row. */
  readonly app?: string | undefined;
  /** For a deletion: the last owner. */
  readonly owner?: string | undefined;
  /** If the row has changed its owner, the timestamp of the state that the latest change of owner replaced. */
  readonly cut?: HandoverStamp | undefined;
}

const TOMBSTONE = 1;
const OWN_HLC = 2;
const APP = 4;
const OWNER = 8;
const CUT = 16;

const scratch = new ByteWriter(4096);

export function encodeKey(key: readonly SqlValue[]): Uint8Array {
  scratch.reset();
  for (const value of key) writeValue(scratch, value);
  return copied(scratch.view());
}

/** Copies into Node's pool of small buffers. Allocating an array buffer per row would cost more than the encoding. */
function copied(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafe(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Returns a string that identifies a row, for use as the key of a `Map` or `Set`. */
export function rowId(table: string, key: Uint8Array): string {
  const bytes = Buffer.isBuffer(key) ? key : Buffer.from(key.buffer, key.byteOffset, key.length);
  return `${table}\0${bytes.toString("latin1")}`;
}

export function decodeKey(bytes: Uint8Array, bytesMax: number): SqlValue[] {
  const reader = new ByteReader(bytes);
  const key: SqlValue[] = [];
  while (!reader.isAtEnd) key.push(readValue(reader, bytesMax));
  return key;
}

/** The part of a table's definition that the codec needs. */
export type Shape = Pick<Table, "name" | "values">;

/** Stands for an unknown table. Its rows' states are only checked for their form. */
export const NO_TABLE: Shape = { name: "a table not here", values: [] };

/** `values` are in the order of `table.values`. An unknown column replaces the table's column of the same name. */
export function encodeState(
  table: Shape,
  values: readonly SqlValue[],
  unknownColumns: readonly UnknownColumn[] = [],
): Uint8Array {
  return copied(writeState(table, values, unknownColumns));
}

/** Like `encodeState`, but without a copy: the result is valid until the next row is encoded. */
function writeState(table: Shape, values: readonly SqlValue[], unknownColumns: readonly UnknownColumn[]): Uint8Array {
  if (unknownColumns.length > 0) return writeMerged(table, values, unknownColumns);
  scratch.reset();
  let nonDefaultCount = 0;
  for (let i = 0; i < table.values.length; i++) if (!isDefault(table, i, values[i] ?? null)) nonDefaultCount++;
  scratch.varint(nonDefaultCount);
  for (let i = 0; i < table.values.length; i++) {
    const value = values[i] ?? null;
    if (isDefault(table, i, value)) continue;
    scratch.bytes(must(table.values[i], "a column").nameBytes);
    writeValue(scratch, value);
  }
  return scratch.view();
}

/** The slower path of `writeState`, which has to sort the known and the unknown columns together. */
function writeMerged(table: Shape, values: readonly SqlValue[], unknownColumns: readonly UnknownColumn[]): Uint8Array {
  const valuesByName = new Map<string, SqlValue>();
  table.values.forEach(({ name }, i) => {
    if (!isDefault(table, i, values[i] ?? null)) valuesByName.set(name, values[i] ?? null);
  });
  for (const [name, value] of unknownColumns) valuesByName.set(name, value);
  scratch.reset().varint(valuesByName.size);
  const sorted = [...valuesByName].sort((a, b) => (a[0] < b[0] ? -1 : 1));
  for (const [name, value] of sorted) writeValue(scratch.text(name), value);
  return scratch.view();
}

export interface DecodedState {
  /** In the order of `table.values`, with defaults filled in. */
  readonly values: SqlValue[];
  /**
   * Values of columns that the table lacks. It also has values that the writer encoded although they equal the local
   * default, so that encoding the row again gives the same bytes.
   */
  readonly unknownColumns: UnknownColumn[];
}

/**
 * Decodes a row's state for its table. Throws `MalformedError` unless the bytes are in the canonical encoding, because
 * a state with two encodings would have two hashes.
 */
export function decodeState(table: Shape, state: Uint8Array, bytesMax: number): DecodedState {
  const columns = table.values;
  const values = columns.map(({ defaultValue }) => defaultValue);
  const unknownColumns: UnknownColumn[] = [];
  let searchFrom = 0; // Columns are sorted by name, so one pass finds them all.
  const reader = new ByteReader(state);
  for (let left = reader.count(STATE_COLUMNS_MAX); left > 0; left--) {
    const name = reader.bytes(NAME_BYTES_MAX);
    let at = searchFrom;
    while (at < columns.length && Buffer.compare(must(columns[at], "a column").nameBytes, name) !== 0) at++;
    const value = readValue(reader, bytesMax);
    const isKnownColumn = at < columns.length;
    if (isKnownColumn) searchFrom = at + 1;
    if (isKnownColumn && !isDefault(table, at, value)) values[at] = value;
    else unknownColumns.push([Buffer.from(name).toString(), value]);
  }
  if (Buffer.compare(writeState(table, values, unknownColumns), state) !== 0) {
    throw new MalformedError(`a state of ${table.name} in another encoding than the canonical one`);
  }
  return { values, unknownColumns };
}

/** SQLite's default limit. */
const STATE_COLUMNS_MAX = 2000;

export function encodeBody(rows: readonly RowChange[], changeHlc: Hlc): Uint8Array {
  const writer = scratch.reset().varint(rows.length);
  for (const row of rows) {
    const hasOwnHlc = row.hlc !== changeHlc;
    const app = row.state === undefined ? row.app : undefined;
    const owner = row.state === undefined ? row.owner : undefined;
    const kind = (row.state === undefined ? TOMBSTONE : 0) | (app === undefined ? 0 : APP);
    const ownership = (owner === undefined ? 0 : OWNER) | (row.cut === undefined ? 0 : CUT);
    writer.u8(kind | (hasOwnHlc ? OWN_HLC : 0) | ownership);
    writer.varint(row.epoch);
    if (hasOwnHlc) writer.u64(row.hlc);
    writer.text(row.table).bytes(row.key);
    if (row.state !== undefined) writer.bytes(row.state);
    if (app !== undefined) writer.text(app);
    if (owner !== undefined) writer.text(owner);
    if (row.cut !== undefined) writer.u64(row.cut.hlc).hex(row.cut.origin).varint(row.cut.version);
  }
  return writer.done();
}

/** The number of rows in a valid body. */
export function bodyRowCount(body: Uint8Array): number {
  return new ByteReader(body).varint();
}

/** Keys and states are views of `body`, not copies. */
export function decodeBody(body: Uint8Array, changeHlc: Hlc, rowsMax: number): RowChange[] {
  const reader = new ByteReader(body);
  const rows: RowChange[] = [];
  for (let left = reader.count(rowsMax); left > 0; left--) rows.push(readRow(reader, changeHlc, body.length));
  if (!reader.isAtEnd) throw new MalformedError("bytes after the last row");
  return rows;
}

function readRow(reader: ByteReader, changeHlc: Hlc, bytesMax: number): RowChange {
  const flags = reader.u8();
  const epoch = reader.varint();
  const hlc = (flags & OWN_HLC) !== 0 ? readHlc(reader) : changeHlc;
  const table = reader.text(NAME_BYTES_MAX);
  const key = reader.bytes(bytesMax);
  const state = (flags & TOMBSTONE) !== 0 ? undefined : reader.bytes(bytesMax);
  const app = (flags & APP) !== 0 ? reader.text(bytesMax) : undefined;
  const owner = (flags & OWNER) !== 0 ? reader.text(bytesMax) : undefined;
  const cut = (flags & CUT) !== 0 ? readCut(reader) : undefined;
  return { table, key, epoch, hlc, state, app, owner, cut };
}

function readCut(reader: ByteReader): HandoverStamp {
  const hlc = readHlc(reader);
  const origin = reader.hex(ORIGIN_ID_LENGTH);
  const version = reader.varint();
  if (version < 1 || version > VERSION_MAX) throw new MalformedError(`version ${version} in a cut`);
  return { hlc, origin, version };
}

/** Returns the table names that can be read from `start`, a possibly truncated or malformed body of a change. */
export function tablesNamed(start: Uint8Array): string[] {
  const tables = new Set<string>();
  const reader = new ByteReader(start);
  try {
    for (let left = reader.varint(); left > 0; left--) tables.add(readRow(reader, 0n, Number.MAX_SAFE_INTEGER).table);
  } catch (thrown) {
    if (!(thrown instanceof MalformedError)) throw thrown; // The rest cannot be read and names no tables.
  }
  return [...tables];
}

/**
 * XXH64 of a row and its stamp, as SQLite's signed integer. Equal hashes mean the same state of the same row. The hash
 * detects accidents, not attacks: an attacker who could forge it could also write the row.
 */
export function rowHash(table: string, key: Uint8Array, stamp: Stamp, state: Uint8Array): bigint {
  hashInput.reset().text(table).bytes(key).varint(stamp.epoch).u64(stamp.hlc).hex(stamp.origin).varint(stamp.version);
  return BigInt.asIntN(64, hashOf(hashInput.raw(state).view()));
}

/** XXH64, unsigned. */
export function hashOf(bytes: Uint8Array): bigint {
  return xxh.h64Raw(bytes);
}

const xxh = await xxhash();
const hashInput = new ByteWriter(4096);

function isDefault(table: Shape, index: number, value: SqlValue): boolean {
  const byDefault = table.values[index]?.defaultValue ?? null;
  if (value instanceof Uint8Array) return byDefault instanceof Uint8Array && Buffer.compare(value, byDefault) === 0;
  // -0 equals a default of 0, but leaving it out would lose its sign.
  return value === byDefault && !Object.is(value, -0);
}
