/**
 * Describes a row that a local write is about to change, before the write has a version and a timestamp. Every kind of
 * write (SQL, whole objects, changes of owner) produces pending rows, which `LocalWriter` then checks and stores.
 */
import type { ChangedRow, Hlc, OriginId, SqlValue } from "@patina/base";
import { isSameValue } from "../tables/affinity.ts";
import type { UnknownColumn } from "./unknown-columns.ts";
import type { Table } from "../tables/layout.ts";
import type { OwnershipMark } from "./ownership-marks.ts";
import { rowHash } from "./row-codec.ts";
import type { HashedClock } from "./row-clock.ts";
import type { StoredRow, TableRows } from "./rows.ts";

/** One row of a local write. Build it field by field: a spread of this size costs a quarter of a write's time. */
export interface PendingRow extends PendingOwnership {
  /** Gives access to the row's table. */
  readonly rows: TableRows;
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
  /** The row's timestamp and hash before the write. Undefined if the row did not exist. */
  readonly before: HashedClock | undefined;
  /** The encoded form of `values`. Undefined for a deletion. */
  readonly state: Uint8Array | undefined;
  /** The new values of the non-key columns. Undefined for a deletion. */
  readonly values: readonly SqlValue[] | undefined;
  /** Values from peers with another schema, which fit no column here and are stored in a side table. */
  readonly unknownColumns: readonly UnknownColumn[];
  /** The app to which the row belonged before the write. */
  readonly appBefore: string | undefined;
  /**
   * An explicit timestamp from the caller, for example for a row of the global index, which carries its region's
   * timestamp. By default, the row gets the timestamp of its transaction.
   */
  readonly hlc: Hlc | undefined;
  /** Set if the key has a tombstone, which must be removed when the row is recreated. */
  readonly hasTombstone: boolean;
  /** What remains to be done in the table: set only the timestamp, insert, delete, or update these columns. */
  readonly todo: "stamp" | "insert" | "delete" | { readonly update: readonly number[] };
}

/** The fields about the row's owner, a worker. Other workers must take the row over before they may write it. */
interface PendingOwnership {
  /** The row's owner before the write, if the row existed. */
  readonly ownerBefore: string | undefined;
  /** Counts the changes of owner. The write with the higher count wins, so a new owner's writes beat the old one's. */
  readonly epoch: number;
  /** Set if this write has raised `epoch`. That settles any conflict between two workers that claimed the row. */
  readonly beginsEpoch?: true;
  /** Set if the write asks to take the row over. An owner that gives its row away raises `epoch` without a claim. */
  readonly isClaim?: true;
  /** Set if Patina itself deletes or rewrites the row on its owner's behalf, which is not a change of owner. */
  readonly asOwner?: true;
  /**
   * Records the last takeover. If B took the row after seeing A's write of 10:00, the mark says "10:00", so A can tell
   * that its write of 10:01 was lost. A deleted row has no owner column, so its mark also names the last owner.
   */
  readonly mark?: OwnershipMark;
}

/**
 * Returns the `unknownColumns` that a write of `values` has not replaced.
 *
 * Suppose that a peer sent the number 5 for a column that is TEXT here. The 5 went into `unknownColumns`, and the
 * column got its default. If a local write now sets the column to "abc", the 5 is obsolete.
 */
export function unreplacedUnknownColumns(
  table: Table,
  values: readonly SqlValue[],
  unknownColumns: readonly UnknownColumn[],
): readonly UnknownColumn[] {
  if (unknownColumns.length === 0) return unknownColumns;
  return unknownColumns.filter(([name]) => {
    const index = table.values.findIndex((column) => column.name === name);
    const isColumnMissing = index === -1;
    // Nothing has replaced the peer's value if its column does not exist here, or still has its default.
    return isColumnMissing || isSameValue(values[index] ?? null, table.values[index]?.defaultValue ?? null);
  });
}

/**
 * Decides whether a write must give the row a new timestamp even though it changes no value. A host that replaces
 * another under the same worker name takes over the old host's rows by writing them again.
 */
export type NeedsStamp = (
  rows: TableRows,
  key: readonly SqlValue[],
  row: Pick<StoredRow, "values" | "clock">,
) => boolean;

/** Whether the row already had this state, according to its hash. */
export function isUnchanged(
  origins: { originOf(index: number): OriginId },
  table: Table,
  key: Uint8Array,
  before: HashedClock,
  state: Uint8Array,
): boolean {
  // Hash the new state with the old timestamp. A hash covers the writer's full id, but a row stores a local number.
  const oldTimestamp = { ...before, origin: origins.originOf(before.origin) };
  return rowHash(table.name, key, oldTimestamp, state) === before.hash;
}

/** Reduces a pending row to a report of which row and apps the write affects. */
export function changedRow(row: PendingRow): ChangedRow {
  const { rows, key, state, values, appBefore } = row;
  const kind = state === undefined ? "delete" : "upsert";
  const changed: ChangedRow = { table: rows.table.name, key, kind, appBefore, app: rows.appOf(key, values) };
  const isClaimed = row.isClaim === true && rows.hasOwners && row.before !== undefined;
  return isClaimed ? { ...changed, claim: { from: row.ownerBefore } } : changed;
}
