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
import type { UnknownRow } from "../rows/unknown-rows.js";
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

    // Find out what was there before the SQL. A row that looks new may replace a peer's row that did not fit this
    // member's schema. Such data is called unknown, and is stored outside the table.
    const unknownRow = row?.clock === undefined ? rows.readUnknown(keyBytes) : undefined;
    const oldClock = previousClock(touched, row) ?? unknownRow?.clock;
    const existed = oldClock !== undefined;
    const oldApp = previousApp(rows, touched, row);
    const oldOwner = previousOwner(rows, touched, row, unknownRow);
    if (isDeleted && !existed) return undefined; // The transaction created the row, and deleted it again.

    let encodedValues: Uint8Array | undefined;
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
      epoch: oldClock?.epoch ?? tombstone?.epoch ?? 0,
      hasTombstone: tombstone !== undefined,
      appBefore: existed ? oldApp : undefined,
      ownerBefore: existed ? oldOwner : undefined,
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

/** The triggers saved the clock of a deleted row. An updated row still carries it, unless it came from another key. */
function previousClock(touched: TouchedRow, row: StoredRow | undefined): HashedClock | undefined {
  if (touched.removedClock !== undefined) return touched.removedClock;
  return touched.isMovedHere ? undefined : row?.clock;
}

/** The triggers report the previous app only if it may have changed. Otherwise the row still shows it. */
function previousApp(rows: TableRows, touched: TouchedRow, row: StoredRow | undefined): string | undefined {
  return touched.appBefore === undefined ? rows.appOf(touched.key, row?.values) : touched.appBefore.app;
}

/** Like `previousApp`, for the owner. */
function previousOwner(
  rows: TableRows,
  touched: TouchedRow,
  row: StoredRow | undefined,
  unknownRow: UnknownRow | undefined,
): string | undefined {
  const storedOwner = unknownRow === undefined ? rows.ownerOf(row?.values) : rows.ownerOfUnknown(unknownRow);
  return touched.ownerBefore === undefined ? storedOwner : touched.ownerBefore.owner;
}
