/**
 * Decides whether a row that a user's SQL has touched has really changed. For example, `UPDATE t SET n = n` touches
 * every row, but leaves nothing to replicate. A changed row becomes a `PendingRow`, which `LocalWriter` replicates.
 */
import { must } from "@patina/base";
import type { Origins } from "../log/origins.js";
import { unknownColumnsLeft, isUnchanged, type NeedsStamp, type PendingRow } from "../rows/pending-row.js";
import { encodeState } from "../rows/state-codec.js";
import type { StoredRow, TableRows } from "../rows/rows.js";
import { restoreHiddenColumns } from "./restore-hidden-columns.js";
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

  /** Returns undefined if the row did not change. It also repairs the internal columns that a REPLACE has reset. */
  readIfChanged(touched: TouchedRow): PendingRow | undefined {
    const { table, key, keyBytes } = touched;
    const rows = must(this.#tables.get(table.name), `statements for ${table.name}`);
    const row = rows.read(key, keyBytes);
    if (row === undefined) return pendingDeletion(rows, touched);
    return this.#pendingUpsert(rows, touched, restoreHiddenColumns(rows, touched, row));
  }

  #pendingUpsert(rows: TableRows, touched: TouchedRow, row: StoredRow): PendingRow | undefined {
    const { table, key, keyBytes } = touched;
    const { values } = row;
    const oldRow = rowBeforeSql(rows, touched, row);
    // A peer's values that do not fit the local schema remain part of the row, unless the SQL has superseded them.
    const unknownColumns = unknownColumnsLeft(rows.table, values, row.unknownColumns);
    rows.assertText(key, values);
    const encodedValues = encodeState(rows.table, values, unknownColumns);

    // The old values are overwritten, but their hash is known. It is in the old `clock`, beside the timestamp.
    const oldClock = oldRow?.clock;
    const hasSameHash = oldClock !== undefined && isUnchanged(this.#origins, table, keyBytes, oldClock, encodedValues);
    if (hasSameHash && !this.#needsStamp(rows, key, { values, clock: oldClock })) {
      const hasLostClock = row.clock?.hash !== oldClock.hash; // Through a REPLACE, or a change of key.
      if (hasLostClock) rows.stamp(key, oldClock);
      return undefined;
    }
    return pendingRow(rows, touched, oldRow, { state: encodedValues, values, unknownColumns });
  }
}

function pendingDeletion(rows: TableRows, touched: TouchedRow): PendingRow | undefined {
  const oldRow = rowBeforeSql(rows, touched, undefined);
  if (oldRow === undefined) return undefined; // The transaction created the row, and deleted it again.
  return pendingRow(rows, touched, oldRow, { state: undefined, values: undefined, unknownColumns: [] });
}

function pendingRow(
  rows: TableRows,
  { key, keyBytes }: TouchedRow,
  oldRow: ReturnType<typeof rowBeforeSql>,
  newRow: Pick<PendingRow, "state" | "values" | "unknownColumns">,
): PendingRow {
  const tombstone = oldRow === undefined ? rows.tombstone(keyBytes) : undefined;
  return {
    rows,
    key,
    keyBytes,
    before: oldRow?.clock,
    state: newRow.state,
    values: newRow.values,
    unknownColumns: newRow.unknownColumns,
    todo: "stamp", // The SQL has already written the values, so only the timestamp is left to set.
    hlc: undefined, // The row gets the timestamp of its transaction.
    epoch: oldRow?.clock.epoch ?? tombstone?.epoch ?? 0, // The count of owner changes survives even a deletion.
    hasTombstone: tombstone !== undefined,
    appBefore: oldRow?.app,
    ownerBefore: oldRow?.owner,
  };
}
