/**
 * Instead of SQL, a client can send whole rows as objects, such as `{ id: "web-1", app: "web" }`. This file finds the
 * row that each object writes, called its target. It checks the table and column names, and converts the key to the
 * form that SQLite stores. For example, `{ id: 5 }` and `{ id: "5" }` have the same target if `id` is a TEXT column.
 */
import type { RowWrite, SqlValue } from "@patina/base";
import { columnUnknown, keyMissing, tableNamed } from "./object.js";
import { encodeKey, rowId } from "../rows/row-codec.js";
import type { TableRows } from "../rows/rows.js";
import { assertKeyText } from "../rows/unicode.js";
import { typedRow } from "./typed-values.js";
import { isOlder } from "./explicit-stamps.js";

/** A write and its row, with the key as the table stores it. */
export interface Target {
  readonly write: RowWrite;
  readonly rows: TableRows;
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
  /** All writes to this row, if there are several. Every condition is checked, but only `write` is stored. */
  readonly allWrites?: readonly RowWrite[];
}

/**
 * Reduces the writes to one per row, because a change can hold only one state of a row. The last write wins, unless it
 * has an older explicit timestamp.
 */
export function targetsOf(writes: readonly RowWrite[], tables: ReadonlyMap<string, TableRows>): Iterable<Target> {
  if (writes.length === 1) return writes.map((write) => targetOf(write, tables));
  const targets = new Map<string, Target>();
  const writesByRow = new Map<string, RowWrite[]>();
  for (const write of writes) {
    const target = targetOf(write, tables);
    const id = rowId(write.table, target.keyBytes);
    const earlier = targets.get(id);
    if (earlier === undefined) {
      targets.set(id, target);
      continue;
    }
    const allWrites = writesByRow.get(id) ?? [earlier.write];
    writesByRow.set(id, allWrites);
    allWrites.push(write);
    const winner = hasOlderStamp(write, earlier.write) ? earlier : target;
    targets.set(id, { ...winner, allWrites });
  }
  return targets.values();
}

function hasOlderStamp(write: RowWrite, other: RowWrite): boolean {
  if (write.stamp === undefined || other.stamp === undefined) return false;
  return isOlder(write.stamp, other.stamp);
}

export function targetOf(sent: RowWrite, tables: ReadonlyMap<string, TableRows>): Target {
  const rows = tableNamed(sent.table, tables);
  const { table } = rows;
  // A `typed` write has its values converted to the types of their columns first.
  const write = sent.typed === true ? typedRow(sent, table) : sent;
  const { values } = write;
  for (const column of Object.keys(values)) {
    if (!table.writable.has(column)) throw columnUnknown(table, column);
  }
  const given = table.key.map((column) => {
    const value = valueIn(values, column, null);
    if (value === null) throw keyMissing(table, column);
    return value;
  });
  assertKeyText(given);
  const key = rows.storedKey(given);
  return { write, rows, key, keyBytes: encodeKey(key) };
}

/** A column's value, which may be null; `absent` if the object does not have the column. */
export function valueIn<T>(values: RowWrite["values"], column: string, absent: T): SqlValue | T {
  const value = Object.hasOwn(values, column) ? values[column] : undefined;
  return value === undefined ? absent : value;
}
