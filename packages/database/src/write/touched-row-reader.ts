/**
 * Decides whether a row that a user's SQL has touched has really changed. For example, `UPDATE t SET n = n` touches
 * every row, but leaves nothing to replicate. A changed row becomes a `PendingRow`, which the caller replicates.
 *
 * The SQL has already overwritten the old values. The comparison therefore uses the row's `clock`: internal columns
 * with the timestamp of the previous write, and a hash of the values that it wrote.
 */
import { must } from "@patina/base";
import type { Origins } from "../log/origins.js";
import { unreplacedUnknownColumns, isUnchanged, type NeedsStamp, type PendingRow } from "../rows/pending-row.js";
import { encodeState } from "../rows/state-codec.js";
import type { StoredRow, TableRows } from "../rows/rows.js";
import { restoreHiddenColumns } from "./restore-hidden-columns.js";
import { rowBeforeSql } from "./row-before-sql.js";
import type { TouchedRow } from "./touched-rows.js";

export class TouchedRowReader {
  readonly #origins: Pick<Origins, "originOf">;
  readonly #tables: ReadonlyMap<string, TableRows>;
  /**
   * Whether a row needs a new timestamp even if its values stay the same. A host that replaces another under the same
   * worker name takes over the old host's rows by writing them again.
   */
  readonly #needsStamp: NeedsStamp;

  constructor(origins: Pick<Origins, "originOf">, tables: ReadonlyMap<string, TableRows>, needsStamp: NeedsStamp) {
    this.#origins = origins;
    this.#tables = tables;
    this.#needsStamp = needsStamp;
  }

  /** Returns the changed row, or undefined if nothing changed. It also repairs columns that a REPLACE has reset. */
  readIfChanged(touched: TouchedRow): PendingRow | undefined {
    const { table, key, keyBytes } = touched;
    const storage = must(this.#tables.get(table.name), `statements for ${table.name}`);
    const rowNow = storage.read(key, keyBytes);
    if (rowNow === undefined) return pendingDeletion(storage, touched);
    // A column that has left the schema is only hidden, and must keep its values. But SQLite's REPLACE resets every
    // column that the statement does not name, so write the hidden values back.
    return this.#pendingUpsert(storage, touched, restoreHiddenColumns(storage, touched, rowNow));
  }

  #pendingUpsert(storage: TableRows, touched: TouchedRow, rowNow: StoredRow): PendingRow | undefined {
    const { table, key, keyBytes } = touched;
    const { values } = rowNow;
    // Recover the row's old clock, app and owner from what the triggers saved. The result is undefined for a new row.
    const oldMetadata = rowBeforeSql(storage, touched, rowNow);

    // A peer with another schema may have sent values that do not fit this table (`unknownColumns`). Each such value
    // stays with the row, unless the SQL has set the column of the same name.
    const unknownColumns = unreplacedUnknownColumns(storage.table, values, rowNow.unknownColumns);
    storage.assertValidUtf8(key, values);
    const encodedValues = encodeState(storage.table, values, unknownColumns);

    const oldClock = oldMetadata?.clock;
    const hasSameHash = oldClock !== undefined && isUnchanged(this.#origins, table, keyBytes, oldClock, encodedValues);
    if (hasSameHash && !this.#needsStamp(storage, key, { values, clock: oldClock })) {
      // There is nothing to replicate. If a REPLACE or a change of key has overwritten the clock, write it back.
      const hasLostClock = rowNow.clock?.hash !== oldClock.hash;
      if (hasLostClock) storage.setClock(key, oldClock);
      return undefined;
    }
    return pendingRow(storage, touched, oldMetadata, { state: encodedValues, values, unknownColumns });
  }
}

function pendingDeletion(storage: TableRows, touched: TouchedRow): PendingRow | undefined {
  const oldMetadata = rowBeforeSql(storage, touched, undefined);
  if (oldMetadata === undefined) return undefined; // The transaction created the row, and deleted it again.
  return pendingRow(storage, touched, oldMetadata, { state: undefined, values: undefined, unknownColumns: [] });
}

function pendingRow(
  storage: TableRows,
  { key, keyBytes }: TouchedRow,
  oldMetadata: ReturnType<typeof rowBeforeSql>,
  newRow: Pick<PendingRow, "state" | "values" | "unknownColumns">,
): PendingRow {
  // A new row may reuse the key of a deleted one.
  const tombstone = oldMetadata === undefined ? storage.tombstone(keyBytes) : undefined;
  return {
    rows: storage,
    key,
    keyBytes,
    before: oldMetadata?.clock,
    state: newRow.state,
    values: newRow.values,
    unknownColumns: newRow.unknownColumns,
    todo: "stamp", // The SQL has already written the values, so only the timestamp is left to set.
    hlc: undefined, // The row gets the timestamp of its transaction.
    epoch: oldMetadata?.clock.epoch ?? tombstone?.epoch ?? 0, // The count of owner changes survives even a deletion.
    hasTombstone: tombstone !== undefined,
    appBefore: oldMetadata?.app,
    ownerBefore: oldMetadata?.owner,
  };
}
