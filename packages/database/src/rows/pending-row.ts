/**
 * A row as a local write will leave it, before the write has a version. Create it with all fields listed: spreading an
 * object of this size took a quarter of a write's time.
 */
import type { ChangedRow, Hlc, OriginId, SqlValue } from "@patina/base";
import { isSameValue } from "../tables/affinity.js";
import type { UnknownColumn } from "./unknown-columns.js";
import type { Table } from "../tables/layout.js";
import type { OwnershipMark } from "./ownership-marks.js";
import { rowHash } from "./row-codec.js";
import type { HashedClock, StoredRow, TableRows } from "./rows.js";

export interface PendingRow {
  readonly rows: TableRows;
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
  readonly before: HashedClock | undefined;
  /** Undefined for a deletion, like `values`. */
  readonly state: Uint8Array | undefined;
  readonly values: readonly SqlValue[] | undefined;
  /** Values of columns that the schema does not have. */
  readonly unknownColumns: readonly UnknownColumn[];
  readonly appBefore: string | undefined;
  /** The row's owner before the write, if the row existed. */
  readonly ownerBefore: string | undefined;
  readonly epoch: number;
  /** Set by the ownership rules, like `epoch` and `beginsEpoch`. */
  readonly mark?: OwnershipMark;
  readonly beginsEpoch?: true;
  /** The worker takes the row over from its owner. */
  readonly isClaim?: true;
  /** See `RowWrite.asOwner`. */
  readonly asOwner?: true;
  /**
   * A stamp set by the caller, for example of a summary row with its region's high-water mark. Default: the version's
   * stamp.
   */
  readonly hlc: Hlc | undefined;
  /** The row has a tombstone, which must go when the row returns. */
  readonly hasTombstone: boolean;
  /** What is left to write: only the clock, the whole row, or the changed columns. */
  readonly todo: "stamp" | "insert" | "delete" | { readonly update: readonly number[] };
}

/**
 * The unknown columns after a local write. A value that stood for a column of the schema goes once that column is
 * written.
 */
export function unknownColumnsLeft(
  table: Table,
  values: readonly SqlValue[],
  unknownColumns: readonly UnknownColumn[],
): readonly UnknownColumn[] {
  if (unknownColumns.length === 0) return unknownColumns;
  return unknownColumns.filter(([name]) => {
    const index = table.values.findIndex((column) => column.name === name);
    return index === -1 || isSameValue(values[index] ?? null, table.values[index]?.defaultValue ?? null);
  });
}

/** Whether a write of this row counts even if it changes no value. */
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
  return rowHash(table.name, key, { ...before, origin: origins.originOf(before.origin) }, state) === before.hash;
}

export function changedRow({ rows, key, state, values, appBefore }: PendingRow): ChangedRow {
  const kind = state === undefined ? "delete" : "upsert";
  return { table: rows.table.name, key, kind, appBefore, app: rows.appOf(key, values) };
}
