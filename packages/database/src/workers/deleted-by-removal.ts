/**
 * Tells whether one of this worker's rows was deleted by the automatic removal of an unreachable host, rather than by a
 * user. Each removal leaves a record with its timestamp (`hlc`), the removed nodes, and the hashes of the deleted keys.
 */
import type { KeptRow } from "../rows/kept-rows.js";
import type { Clock } from "../rows/row-clock.js";
import { type DropRecord, hashKey } from "./row-drop-records.js";

interface DeletedRow {
  /** Our copy of the row, from before its deletion. */
  readonly saved: KeptRow;
  readonly tombstone: Clock | undefined;
  /** False if, for example, an earlier host with our worker's name wrote the row. */
  readonly isFromThisHost: boolean;
}

export function wasDeletedByRemoval(row: DeletedRow, removals: readonly DropRecord[], thisNode: string): boolean {
  const { saved, tombstone, isFromThisHost } = row;
  const hasChangedOwner = (tombstone?.epoch ?? 0) > saved.epoch; // Each new owner raises a row's epoch.
  const keyHash = hashKey(saved.table, saved.key);
  return removals.some((removal) => {
    const hasDeletedRow = isAtTimeOfDeletion(removal, row) && removal.hashes.has(keyHash);
    if (!hasDeletedRow) return false;
    if (removal.nodes.includes(thisNode)) return true;
    // Another host was removed. Behind a network partition, that can delete a row which has meanwhile moved here, so
    // it counts if the row was still ours.
    return isFromThisHost && !hasChangedOwner;
  });
}

/** A removal and its tombstones share one timestamp. Without a tombstone, any removal since our write may fit. */
function isAtTimeOfDeletion(removal: DropRecord, { saved, tombstone }: DeletedRow): boolean {
  return tombstone === undefined ? removal.hlc >= saved.hlc : removal.hlc === tombstone.hlc;
}
