/**
 * Replaces the local state of a row with the state that a peer has sent. A deleted row leaves a tombstone. Rows and
 * tombstones are stored with a `clock`, which says who wrote them and when (`hlc`).
 */
import type { ChangedRow } from "@patina/base";
import type { HashedClock } from "../rows/row-clock.js";
import type { TableRows } from "../rows/rows.js";
import { dropTombstone, putTombstone } from "../rows/tombstones.js";
import type { IncomingRow, LocalRow, RowMergerParts } from "./competing-rows.js";
import { overwritesOurWrite, saveCopyIfOwn } from "./own-row-copies.js";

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
  // An app's latest change is the newest timestamp among its rows, and must never go back in time. It would if that
  // row moved from `blog` to `shop`, so `noteAppLeft` below saves the time of such a move for `blog`.
  const lastKnownApp = appBefore ?? tombstone?.app;

  const isDeletion = newValues === undefined;
  if (isDeletion) {
    saveCopyIfOwn(parts, table, incoming, local); // If the peer is mistaken, this host can write its row again.
    table.noteAppLeft(lastKnownApp, incoming.row.app, clock.hlc);
    if (stored !== undefined) table.delete(key);
    table.clearUnknown(keyBytes); // Also delete any values that were kept aside for lack of a matching column.
    table.putTombstone(keyBytes, clock, incoming.row.app);
    return { table: table.table.name, key, kind: "delete", appBefore, app: undefined };
  }

  // A copy is also kept if another node overwrites this host's row without becoming its owner.
  if (table.hasOwners && overwritesOurWrite(parts, incoming, local)) saveCopyIfOwn(parts, table, incoming, local);
  const writtenValues = table.putState(key, keyBytes, newValues, clock, stored);
  if (tombstone !== undefined) table.dropTombstone(keyBytes);
  const app = table.appOf(key, writtenValues);
  table.noteAppLeft(lastKnownApp, app, clock.hlc);
  return { table: table.table.name, key, kind: "upsert", appBefore, app };
}

/** If the local schema lacks the row's table, the row waits in `unknownRows` until a later schema adds the table. */
export function storeAside(parts: RowMergerParts, incoming: IncomingRow, local: LocalRow, clock: HashedClock): void {
  const { db, unknownRows } = parts;
  const { table, key: keyBytes, app } = incoming.row;
  // Unlike `incoming.row`, this leaves out dropped columns, and so matches the hash in `clock`.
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
