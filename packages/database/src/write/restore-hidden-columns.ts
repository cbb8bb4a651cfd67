/**
 * A column that was removed from the schema stays in its SQLite table as a _hidden_ column, and must keep its data. A
 * user's `INSERT OR REPLACE` resets such columns, so a trigger saves their values, and this file writes them back.
 */
import { UNSTAMPED } from "../rows/row-clock.js";
import { changedColumns, type StoredRow, type TableRows } from "../rows/rows.js";
import type { TouchedRow } from "./touched-rows.js";

/** `row` is the row as the user's SQL has left it. Returns it with the restored values. */
export function restoreHiddenColumns(rows: TableRows, touched: TouchedRow, row: StoredRow): StoredRow {
  const { key, hiddenBefore: savedValues, isMovedHere } = touched;
  if (savedValues === undefined) return row;
  if (isMovedHere) return row; // This is another row, whose key the SQL has changed to this one.
  // There is one saved value for each hidden column, in the order of the table's columns.
  const remaining = [...savedValues];
  const values = rows.table.values.map(({ isHidden }, i) => (isHidden ? remaining.shift() : row.values[i]) ?? null);
  const changed = changedColumns(row.values.slice(0, values.length), values);
  // `UNSTAMPED` is a placeholder: such a row gets its timestamp later in this transaction.
  if (changed.length > 0) rows.update(key, changed, values, row.clock ?? UNSTAMPED);
  return { ...row, values };
}
