/**
 * Decides whether a row that a user's SQL has touched has really changed, for `CapturedWrites`. For example,
 * `UPDATE t SET n = n` touches every row, but leaves nothing to replicate.
 *
 * The SQL has already overwritten the old values. What remains is the row's old clock (its timestamp and hash), and
 * what triggers saved in a `TouchedRow` while the SQL ran. If the new values give the old hash, the row is unchanged.
 * Otherwise it becomes a pending row, which `LocalWriter` gives a new timestamp and replicates.
 */
import { must } from "@patina/base";
import type { Origins } from "../log/origins.js";
import { unknownColumnsLeft, isUnchanged, type NeedsStamp, type PendingRow } from "../rows/pending-row.js";
import { encodeState } from "../rows/state-codec.js";
import { type HashedClock, UNSTAMPED } from "../rows/row-clock.js";
import { changedColumns, type StoredRow, type TableRows } from "../rows/rows.js";
import { rowBeforeSql } from "./row-before-sql.js";
import type { TouchedRow } from "./touched-rows.js";

export class TouchedRowReader {
  readonly #origins: Pick<Origins, "originOf">;
  readonly #tables: ReadonlyMap<string, TableRows>;
  /** Decides whether a row must get a new timestamp even though its values are unchanged. */
  readonly #needsStamp: NeedsStamp;

  constructor(origins: Pick<Origins, "originOf">, tables: ReadonlyMap<string, TableRows>, needsStamp: NeedsStamp) {
    this.#origins = origins;
    this.#tables = tables;
    this.#needsStamp = needsStamp;
  }

  /**
   * Returns the row after the SQL, or undefined if it did not change. This may also write to the table: `INSERT OR
   * REPLACE` resets the columns that users cannot see, such as the clock, so their values have to be put back.
   */
  readIfChanged(touched: TouchedRow): PendingRow | undefined {
    const { table, key, keyBytes } = touched;
    const rows = must(this.#tables.get(table.name), `statements for ${table.name}`);
    const row = writeBackHiddenColumns(rows, touched, rows.read(key, keyBytes));
    const isDeleted = row === undefined;
    const oldRow = rowBeforeSql(rows, touched, row);
    const oldClock = oldRow?.clock;
    const existed = oldClock !== undefined;
    if (isDeleted && !existed) return undefined; // The transaction created the row, and deleted it again.

    let encodedValues: Uint8Array | undefined;
    // A peer's values that do not fit the local schema remain part of the row, unless the SQL has superseded them.
    const unknownColumns = isDeleted ? [] : unknownColumnsLeft(rows.table, row.values, row.unknownColumns);
    if (!isDeleted) {
      rows.assertText(key, row.values);
      encodedValues = encodeState(rows.table, row.values, unknownColumns);
      const hasSameValues = existed && isUnchanged(this.#origins, table, keyBytes, oldClock, encodedValues);
      if (hasSameValues && !this.#needsStamp(rows, key, { values: row.values, clock: oldClock })) {
        writeBackClock(rows, touched, row, oldClock);
        return undefined;
      }
    }

    const tombstone = existed ? undefined : rows.tombstone(keyBytes);
    return {
      rows,
      key,
      keyBytes,
      before: oldClock,
      state: encodedValues,
      values: row?.values,
      unknownColumns,
      todo: "stamp", // The SQL has already written the values, so only the timestamp is left to set.
      hlc: undefined,
      epoch: oldClock?.epoch ?? tombstone?.epoch ?? 0, // The count of owner changes survives even a deletion.
      hasTombstone: tombstone !== undefined,
      appBefore: oldRow?.app,
      ownerBefore: oldRow?.owner,
    };
  }
}

/**
 * A column that was removed from the schema is hidden, and must keep its data. A REPLACE resets such columns, so this
 * writes their previous values back. `isMovedHere` means that the SQL has changed another row's key to this one.
 */
function writeBackHiddenColumns(
  rows: TableRows,
  touched: TouchedRow,
  row: StoredRow | undefined,
): StoredRow | undefined {
  const { key, hiddenBefore, isMovedHere } = touched;
  if (row === undefined || hiddenBefore === undefined || isMovedHere) return row;
  // `hiddenBefore` has one value for each hidden column, in the order of `table.values`.
  const remainingHiddenValues = [...hiddenBefore];
  const values = rows.table.values.map(
    ({ isHidden }, i) => (isHidden ? remainingHiddenValues.shift() : row.values[i]) ?? null,
  );
  const changed = changedColumns(row.values.slice(0, values.length), values);
  if (changed.length > 0) rows.update(key, changed, values, row.clock ?? UNSTAMPED);
  return { ...row, values };
}

/** Gives an unchanged row its old clock again, if a REPLACE cleared it, or if the row came from another key. */
function writeBackClock(rows: TableRows, { key }: TouchedRow, row: StoredRow, oldClock: HashedClock): void {
  if (row.clock?.hash !== oldClock.hash) rows.stamp(key, oldClock);
}
