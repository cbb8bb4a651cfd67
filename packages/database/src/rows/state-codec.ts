/**
 * Encodes and decodes a row's state, which is the values of its non-key columns. The bytes are replicated and hashed,
 * so members with different schemas must produce the same bytes for the same row.
 *
 *   state  := count, (column text, value)…           sorted by name; columns at their default are left out
 *
 * Because defaults are left out, adding a column changes no row's bytes or hash until the column is written.
 * A column that the local table lacks is decoded as an "unknown column", and is encoded again with the others.
 */
import { ByteReader, MalformedError, must, readValue, type SqlValue, writeValue } from "@patina/base";
import type { UnknownColumn } from "./unknown-columns.ts";
import type { Table } from "../tables/layout.ts";
import { NAME_BYTES_MAX } from "../sqlite/limits.ts";
import { copied, scratch } from "./scratch-writer.ts";

/** SQLite's default limit. */
const STATE_COLUMNS_MAX = 2000;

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
  // A -0 is always encoded, so a column that is left out has no sign, even if its default does.
  const values = columns.map(({ defaultValue }) => (defaultValue === 0 ? 0 : defaultValue));
  const unknownColumns: UnknownColumn[] = [];
  let searchFrom = 0; // Columns are sorted by name, so one pass finds them all.
  const reader = new ByteReader(state);
  for (let left = reader.count(STATE_COLUMNS_MAX); left > 0; left--) {
    const name = reader.bytes(NAME_BYTES_MAX);
    const at = findColumn(columns, name, searchFrom);
    const value = readValue(reader, bytesMax);
    const isKnownColumn = at !== undefined;
    if (isKnownColumn) searchFrom = at + 1;
    if (isKnownColumn && !isDefault(table, at, value)) values[at] = value;
    else unknownColumns.push([Buffer.from(name).toString(), value]);
  }
  if (Buffer.compare(writeState(table, values, unknownColumns), state) !== 0) {
    throw new MalformedError(`a state of ${table.name} in another encoding than the canonical one`);
  }
  return { values, unknownColumns };
}

function findColumn(columns: Shape["values"], nameBytes: Uint8Array, searchFrom: number): number | undefined {
  for (let at = searchFrom; at < columns.length; at++) {
    if (Buffer.compare(must(columns[at], "a column").nameBytes, nameBytes) === 0) return at;
  }
  return undefined;
}

function isDefault(table: Shape, index: number, value: SqlValue): boolean {
  return isLeftOut(value, table.values[index]?.defaultValue ?? null);
}

/** Whether an encoded state omits this value of a column whose default is `byDefault`. */
export function isLeftOut(value: SqlValue, byDefault: SqlValue): boolean {
  if (value instanceof Uint8Array) return byDefault instanceof Uint8Array && Buffer.compare(value, byDefault) === 0;
  // -0 equals a default of 0, but leaving it out would lose its sign.
  return value === byDefault && !Object.is(value, -0);
}
