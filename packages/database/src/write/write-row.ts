/**
 * Stores one row that a client of this agent has written, with the metadata that replication needs: who wrote the row,
 * when, and its hash. A deleted row leaves a tombstone instead.
 */
import type { Hlc, OriginId } from "@patina/base";
import type { PendingRow } from "../rows/pending-row.js";
import { rowHash } from "../rows/row-codec.js";
import { storeDeletion, storeValues } from "./store-pending-row.js";

/** The metadata that all rows of one write share. */
interface WriteStamp {
  /** The id of the writing database. Hashes use it, because it is the same on every replica. */
  readonly origin: OriginId;
  /** The small local number that tables store in place of that long id. */
  readonly originIndex: number;
  /** The write's sequence number. */
  readonly version: number;
  /** The write's timestamp, from a hybrid logical clock. */
  readonly hlc: Hlc;
}

/** A deleted or missing row adds nothing to the sum of all row hashes. */
export const NO_ROW_HASH = 0n;

/** Stores or deletes the row, and returns its new hash. */
export function writeRow(row: PendingRow, stamp: WriteStamp): bigint {
  const { origin, originIndex, version } = stamp;
  // `epoch` counts the row's changes of owner.
  const { rows: tableRows, keyBytes, epoch, state: encodedValues, values } = row;
  const hlc = row.hlc ?? stamp.hlc; // The client may have given the row an explicit timestamp.

  const isDeletion = encodedValues === undefined || values === undefined;
  if (isDeletion) {
    storeDeletion(row, { epoch, hlc, origin: originIndex, version });
    return NO_ROW_HASH;
  }

  const hash = rowHash(tableRows.table.name, keyBytes, { epoch, hlc, origin, version }, encodedValues);
  storeValues(row, values, { epoch, hlc, origin: originIndex, version, hash });
  // Side tables hold the row's "unknown" values, which a peer with another schema sent and which fit no column here.
  // `resetUnknownData` removes all of them except `valuesToKeep`.
  const valuesToKeep = row.unknownColumns;
  tableRows.resetUnknownData(keyBytes, valuesToKeep);
  recordIfAppChanged(row, hlc);
  if (row.hasTombstone) tableRows.dropTombstone(keyBytes);
  return hash;
}

/**
 * Records when a row has left its app. The time of an app's latest change is normally read from the app's rows. But if
 * a row moves from `blog` to `shop`, no remaining row of `blog` has the time of that move.
 */
function recordIfAppChanged(row: PendingRow, hlc: Hlc): void {
  const { rows: tableRows, key, keyBytes, values } = row;
  // If the row was deleted and is now recreated, only its tombstone names the old app.
  const isRecreated = row.hasTombstone && tableRows.table.appColumn !== undefined;
  const oldApp = isRecreated ? tableRows.tombstone(keyBytes)?.app : row.appBefore;
  tableRows.recordIfRowLeftApp(oldApp, tableRows.appOf(key, values), hlc);
}
