/**
 * The agent examines a row only after a user's SQL has changed it, but needs three facts from before: the old hash, to
 * detect a change; the old owner, to authorise the write; and the old app, which the write also affects.
 *
 * Triggers have saved in `touched` whatever the SQL may have overwritten. The rest is still in the row itself.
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

/** Returns the row's old metadata, or undefined for a new row. `rowNow` is undefined if the SQL deleted the row. */
export function rowBeforeSql(
  rows: TableRows,
  touched: TouchedRow,
  rowNow: StoredRow | undefined,
): RowBeforeSql | undefined {
  const { key, keyBytes, appBefore, ownerBefore } = touched;
  // A row without a clock looks new. However, a peer may have sent a row with this key that did not fit the local
  // schema. Such an "unknown" row waits in a side table, and counts as the previous row.
  const unknownRow = rowNow?.clock === undefined ? rows.readUnknown(keyBytes) : undefined;
  const clock = previousClock(touched, rowNow) ?? unknownRow?.clock;

  // `appBefore` is undefined if the SQL left the app alone, and `{ app: undefined }` if the row had no app before. The
  // same holds for `ownerBefore`.
  const app = appBefore === undefined ? rows.appOf(key, rowNow?.values) : appBefore.app;
  const storedOwner = unknownRow === undefined ? rows.ownerOf(rowNow?.values) : rows.ownerOfUnknown(unknownRow);
  const owner = ownerBefore === undefined ? storedOwner : ownerBefore.owner;
  return clock === undefined ? undefined : { clock, app, owner };
}

function previousClock(touched: TouchedRow, rowNow: StoredRow | undefined): HashedClock | undefined {
  // If the SQL removed the row that had this key, a trigger has saved its clock.
  if (touched.removedClock !== undefined) return touched.removedClock;
  // An UPDATE leaves the old clock in the row. The exception is a changed key (`isMovedHere`). After
  // `SET id = 2 WHERE id = 1`, row 2 carries the clock of row 1, and has no previous clock of its own.
  return touched.isMovedHere ? undefined : rowNow?.clock;
}
