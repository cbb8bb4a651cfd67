/**
 * Works out the values that a row will have after a client has written it as an object (column names and values), and
 * whether they differ from the stored ones. A row's `clock` holds the timestamp and the hash of its last write.
 */
import { must, type SqlValue } from "@patina/base";
import type { Origins } from "../log/origins.js";
import { isUnchanged, type PendingRow, unreplacedUnknownColumns } from "../rows/pending-row.js";
import { type HashedClock, UNSTAMPED } from "../rows/row-clock.js";
import { changedColumns, type StoredRow } from "../rows/rows.js";
import { encodeState } from "../rows/state-codec.js";
import { notUnicode } from "../rows/unicode.js";
import { isStoredAsIs } from "../tables/affinity.js";
import type { Table } from "../tables/layout.js";
import { type Target, valueIn } from "./object-targets.js";

export interface NewValues {
  readonly values: PendingRow["values"];
  /** Values from peers for columns that this agent's schema lacks. They remain part of the row. */
  readonly unknownColumns: PendingRow["unknownColumns"];
  /** All of the above, encoded as bytes. */
  readonly state: PendingRow["state"];
  /** What must still be done in the table: insert, update or delete the row, or only set its timestamp ("stamp"). */
  readonly todo: PendingRow["todo"];
}

/**
 * Returns the row's new values, or undefined if they equal the stored ones. `evenIfUnchanged` returns equal values too,
 * for a row that only needs a new timestamp. If SQLite may convert a value, this function already writes to the table.
 */
export function stageValues(
  origins: Origins,
  { write, rows, key, keyBytes }: Target,
  current: StoredRow | undefined,
  oldClock: HashedClock | undefined,
  evenIfUnchanged: boolean,
): NewValues | undefined {
  const { table } = rows;
  const wantedValues: SqlValue[] = [];
  let needsNoConversion = true;
  for (let i = 0; i < table.values.length; i++) {
    const { name, defaultValue, affinity, isHidden: hasLeftSchema } = must(table.values[i], "a column");
    // A column that has left the schema keeps its value. Any other column that the object omits gets its default.
    const value = hasLeftSchema ? (current?.values[i] ?? defaultValue) : valueIn(write.values, name, defaultValue);
    if (typeof value === "string" && !value.isWellFormed()) throw notUnicode(`${table.name}.${name}`, name);
    needsNoConversion &&= isStoredAsIs(value, affinity);
    wantedValues.push(value);
  }
  if (needsNoConversion) return compareInMemory(table, current, wantedValues, evenIfUnchanged);

  // SQLite may convert a value, such as 5 to '5' in a TEXT column. To learn the result, write the row under its old
  // clock, read it back, and compare it with the old hash.
  rows.upsert(key, wantedValues, oldClock ?? UNSTAMPED);
  const written = must(rows.read(key, keyBytes), "a row just written");
  const unknownColumns = unreplacedUnknownColumns(table, written.values, written.unknownColumns);
  const state = encodeState(table, written.values, unknownColumns);
  const hasSameHash = oldClock !== undefined && isUnchanged(origins, table, keyBytes, oldClock, state);
  if (hasSameHash && !evenIfUnchanged) return undefined;
  return { state, values: written.values, unknownColumns, todo: "stamp" };
}

function compareInMemory(
  table: Table,
  current: StoredRow | undefined,
  values: readonly SqlValue[],
  evenIfUnchanged: boolean,
): NewValues | undefined {
  if (current === undefined) return { state: encodeState(table, values), values, unknownColumns: [], todo: "insert" };
  const update = changedColumns(current.values, values);
  if (update.length === 0 && !evenIfUnchanged) return undefined;
  const unknownColumns = unreplacedUnknownColumns(table, values, current.unknownColumns);
  return { state: encodeState(table, values, unknownColumns), values, unknownColumns, todo: { update } };
}

/** If the table has no such row, only the tombstone's timestamp has to be written. */
export function stageDeletion(current: StoredRow | undefined): NewValues {
  return { state: undefined, values: undefined, unknownColumns: [], todo: current === undefined ? "stamp" : "delete" };
}
