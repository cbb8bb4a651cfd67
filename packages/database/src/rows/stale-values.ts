/**
 * An operator can drop a column, and later add a new column with the same name. Values that were written for the old
 * column are _stale_, and must not show up in the new one. They are recognised by their row's timestamp.
 *
 * A row from a peer keeps its timestamp, so `takeOutStaleValues` only separates those values from the rest. A local
 * write gives the row a new timestamp, which would make them look current, so `eraseStaleValues` deletes them.
 */
import { isSameValue } from "../tables/affinity.ts";
import type { PendingRow } from "./pending-row.ts";
import { changedColumns } from "./rows.ts";
import { type DecodedState, encodeState, type Shape } from "./state-codec.ts";
import type { UnknownColumn } from "./unknown-columns.ts";

/** Returns a peer's row with defaults in its stale columns (`values`), and what was taken out (`staleValues`). */
export function takeOutStaleValues(shape: Shape, decoded: DecodedState, isStale: (column: string) => boolean) {
  const values = [...decoded.values];
  const staleValues: UnknownColumn[] = [];
  shape.values.forEach(({ name, defaultValue }, i) => {
    const value = values[i] ?? null;
    if (!isStale(name) || isSameValue(value, defaultValue)) return;
    staleValues.push([name, value]);
    values[i] = defaultValue;
  });
  return { values, staleValues };
}

/** Erases the stale values from a row that a local write is about to store. */
export function eraseStaleValues(row: PendingRow, isStale: (column: string) => boolean): PendingRow {
  const { values } = row;
  if (values === undefined) return row; // The write is a deletion.
  const { table } = row.rows;

  // Visible columns never hold stale values. A hidden column can: it has left the schema, but is still in the SQLite
  // table. `table.values` describes the columns, in the same order as the row's `values`.
  const keptValues = table.values.map(({ name, isHidden, defaultValue }, i) => {
    return isHidden && isStale(name) ? defaultValue : (values[i] ?? null);
  });
  // `values` may end with the row's timestamp columns, which the slice leaves out of the comparison.
  const erasedColumns = changedColumns(values.slice(0, keptValues.length), keptValues);

  // A stale value can also be in `unknownColumns`, the values that fit no column here and are stored in a side table.
  const unknownColumns = row.unknownColumns.filter(([name]) => !isStale(name));

  const isUnchanged = erasedColumns.length === 0 && unknownColumns.length === row.unknownColumns.length;
  if (isUnchanged) return row;
  return {
    ...row,
    values: keptValues,
    unknownColumns,
    state: encodeState(table, keptValues, unknownColumns),
    todo: alsoUpdating(row.todo, erasedColumns),
  };
}

/**
 * Extends the operation that will store the row, so that it also writes the columns with these indexes. An insert
 * already writes all columns.
 */
function alsoUpdating(todo: PendingRow["todo"], columns: readonly number[]): PendingRow["todo"] {
  if (todo === "insert") return todo;
  const plannedColumns = typeof todo === "object" ? todo.update : [];
  return { update: [...new Set([...plannedColumns, ...columns])] };
}
