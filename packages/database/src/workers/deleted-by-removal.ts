/**
 * A region automatically removes a host that stays unreachable, and deletes its rows. A host that is still running
 * writes such rows back, but must not bring back rows that a user has deleted. This file tells the two cases apart.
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

/** Each of `removals` records its timestamp (`hlc`), the removed nodes, and the hashes of the deleted rows' keys. */
export function wasDeletedByRemoval(row: DeletedRow, removals: readonly DropRecord[], thisNode: string): boolean {
  const { saved, tombstone, isFromThisHost } = row;
  const hadLaterOwner = (tombstone?.epoch ?? 0) > saved.epoch; // Each new owner raises a row's epoch.
  const keyHash = hashKey(saved.table, saved.key);
  return removals.some((removal) => {
    const hasDeletedRow = isAtTimeOfDeletion(removal, row) && removal.hashes.has(keyHash);
    if (!hasDeletedRow) return false;
    if (removal.nodes.includes(thisNode)) return true;
    // Another host's removal can hit our row too. Say the row moves from iad-2 to us during a network partition. The
    // other side misses that, removes iad-2, and deletes the row. We reclaim it if we were its last owner.
    return isFromThisHost && !hadLaterOwner;
  });
}

/** A removal and its tombstones share one timestamp. Without a tombstone, any removal since our write may fit. */
function isAtTimeOfDeletion(removal: DropRecord, { saved, tombstone }: DeletedRow): boolean {
  return tombstone === undefined ? removal.hlc >= saved.hlc : removal.hlc === tombstone.hlc;
}
