/**
 * Stores one row of a local write in its table (`rows`), with the timestamp that replication needs (`clock`).
 *
 * The remaining work varies. A row that a client sent as an object must normally still be inserted, updated or
 * deleted. If the client sent SQL, the table already has the result, and only the timestamp is missing.
 */
import type { SqlValue } from "@patina/base";
import type { PendingRow } from "../rows/pending-row.js";
import type { Clock, HashedClock } from "../rows/row-clock.js";

export function storeValues({ rows, key, todo }: PendingRow, values: readonly SqlValue[], clock: HashedClock): void {
  const listsChangedColumns = typeof todo === "object";
  if (listsChangedColumns) rows.update(key, todo.update, values, clock);
  else if (todo === "insert") rows.upsert(key, values, clock);
  else rows.setClock(key, clock); // For "stamp", the table already has the values.
}

export function storeDeletion({ rows, key, keyBytes, todo, appBefore }: PendingRow, clock: Clock): void {
  if (todo === "delete") rows.delete(key);
  rows.resetUnknownData(keyBytes); // Data that the schema has no place for is kept outside the table.
  rows.putTombstone(keyBytes, clock, appBefore);
}
