/**
 * Replaces the local state of a row with the state that a peer has sent. A deleted row leaves a tombstone. Rows and
 * tombstones are stored with a `clock`, which says who wrote them and when (`hlc`).
 */
import type { ChangedRow } from "@patina/base";
import type { HashedClock } from "../rows/row-clock.ts";
import type { TableRows } from "../rows/rows.ts";
import { dropTombstone, putTombstone } from "../rows/tombstones.ts";
import type { IncomingRow, LocalRow, RowMergerParts } from "./competing-rows.ts";
import { overwritesOurWrite, saveCopyIfOwn } from "./own-row-copies.ts";

/** Deletes or upserts the row, and returns the change as readers of the table see it. */
export function storeInTable(
  parts: RowMergerParts,
  table: TableRows,
  incoming: IncomingRow,
  local: LocalRow,
  clock: HashedClock,
): ChangedRow {
  const { key, decoded: newValues } = incoming;
  const keyBytes = incoming.row.key;
  const { stored, tombstone } = local;
  const appBefore = table.appOf(key, stored?.values);
  // The time of an app's latest change is computed from the app's rows, and must never decrease. If the newest row of
  // `blog` moves to `shop`, `blog` is left with only older rows. `recordIfRowLeftApp` below therefore saves the time of
  // the move for `blog`.
  const lastKnownApp = appBefore ?? tombstone?.app;

  const isDeletion = newValues === undefined;
  if (isDeletion) {
    // If this host owns the row, keep a copy. The deletion may be a mistake, and the host can then write the row again.
    saveCopyIfOwn(parts, table, incoming, local);
    table.recordIfRowLeftApp(lastKnownApp, incoming.row.app, clock.hlc);
    if (stored !== undefined) table.delete(key);
    // Also delete the row's values for columns that the local schema lacks, which are stored separately.
    table.resetUnknownData(keyBytes);
    table.putTombstone(keyBytes, clock, incoming.row.app);
    return { table: table.table.name, key, kind: "delete", appBefore, app: undefined };
  }

  // It may also be a mistake if another host overwrites this host's row without becoming its owner, so keep a copy.
  if (table.hasOwners && overwritesOurWrite(parts, incoming, local)) saveCopyIfOwn(parts, table, incoming, local);
  const writtenValues = table.putPeerRow(key, keyBytes, newValues, clock, stored);
  if (tombstone !== undefined) table.dropTombstone(keyBytes);
  const app = table.appOf(key, writtenValues);
  table.recordIfRowLeftApp(lastKnownApp, app, clock.hlc);
  return { table: table.table.name, key, kind: "upsert", appBefore, app };
}

/** Deletes or upserts a row whose table the local schema lacks. It stays in `unknownRows` until the table is added. */
export function storeAsUnknownRow(
  parts: RowMergerParts,
  incoming: IncomingRow,
  local: LocalRow,
  clock: HashedClock,
): void {
  const { db, unknownRows } = parts;
  const { table, key: keyBytes, app } = incoming.row;
  // Unlike the bytes in `incoming.row`, these values exclude dropped columns, as the row's hash does.
  const encodedValues = incoming.state;
  const isDeletion = encodedValues === undefined;
  if (isDeletion) {
    unknownRows.drop(db, table, keyBytes);
    putTombstone(db, table, keyBytes, { ...clock, app });
    return;
  }
  unknownRows.put(db, table, keyBytes, { clock, state: encodedValues });
  if (local.tombstone !== undefined) dropTombstone(db, table, keyBytes);
}
