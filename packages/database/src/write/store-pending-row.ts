/**
 * Runs the SQL statements that store one row of a local write, for `VersionWriter`. If the write came from a user's
 * SQL, the table already has the result, and only Patina's metadata (`clock`) is missing. `todo` says what is left.
 */
import type { SqlValue } from "@patina/base";
import type { PendingRow } from "../rows/pending-row.js";
import type { Clock, HashedClock } from "../rows/row-clock.js";

export function storeValues({ rows, key, todo }: PendingRow, values: readonly SqlValue[], clock: HashedClock): void {
  const listsChangedColumns = typeof todo === "object";
  if (listsChangedColumns) rows.update(key, todo.update, values, clock);
  else if (todo === "insert") rows.upsert(key, values, clock);
  else rows.stamp(key, clock); // Sets only the metadata.
}

export function storeDeletion({ rows, key, keyBytes, todo, appBefore }: PendingRow, clock: Clock): void {
  if (todo === "delete") rows.delete(key);
  rows.clearUnknown(keyBytes); // Data that the schema has no place for is kept outside the table.
  rows.putTombstone(keyBytes, clock, appBefore);
}
