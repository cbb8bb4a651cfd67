/**
 * Reconstructs a row's metadata from before a user's SQL changed it. Triggers have saved in `touched` whatever the SQL
 * may have overwritten. Everything else can still be read from the row itself.
 */
import type { HashedClock } from "../rows/row-clock.js";
import type { StoredRow, TableRows } from "../rows/rows.js";
import type { TouchedRow } from "./touched-rows.js";

interface RowBeforeSql {
  /** The row's timestamp and hash. */
  readonly clock: HashedClock;
  readonly app: string | undefined;
  readonly owner: string | undefined;
}

/** `rowNow` is undefined if the SQL has deleted the row. Returns undefined if the row did not exist before. */
export function rowBeforeSql(
  rows: TableRows,
  touched: TouchedRow,
  rowNow: StoredRow | undefined,
): RowBeforeSql | undefined {
  const { key, keyBytes, appBefore, ownerBefore } = touched;
  // A row without a clock looks new, but may replace a peer's row that was set aside for not fitting the local schema.
  const setAsideRow = rowNow?.clock === undefined ? rows.readUnknown(keyBytes) : undefined;
  const clock = previousClock(touched, rowNow) ?? setAsideRow?.clock;
  const app = appBefore === undefined ? rows.appOf(key, rowNow?.values) : appBefore.app;
  const storedOwner = setAsideRow === undefined ? rows.ownerOf(rowNow?.values) : rows.ownerOfUnknown(setAsideRow);
  const owner = ownerBefore === undefined ? storedOwner : ownerBefore.owner;
  return clock === undefined ? undefined : { clock, app, owner };
}

/** The triggers saved the clock of a deleted row. An updated row still carries it, unless it came from another key. */
function previousClock(touched: TouchedRow, rowNow: StoredRow | undefined): HashedClock | undefined {
  if (touched.removedClock !== undefined) return touched.removedClock;
  return touched.isMovedHere ? undefined : rowNow?.clock;
}
