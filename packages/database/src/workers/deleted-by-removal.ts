/**
 * Decides whether one of this host's rows was deleted by an automatic removal, rather than by a user.
 *
 * A region removes a host that stays unreachable, and deletes its rows. If the host is still running, it writes those
 * rows back. It must not bring back a row that a user has deleted.
 */
import type { KeptRow } from "../rows/kept-rows.ts";
import type { Clock } from "../rows/row-clock.ts";
import { type DropRecord, hashKey } from "./row-drop-records.ts";

interface DeletedRow {
  /** Our copy of the row, from before its deletion. */
  readonly saved: KeptRow;
  /** The time (`hlc`) of the deletion, if its tombstone still exists. */
  readonly tombstone: Clock | undefined;
  /** False if, for example, an earlier host with our worker's name wrote the row. */
  readonly isFromThisHost: boolean;
}

/**
 * Whether a removal has deleted the row while the row was ours. Each removal records its timestamp (`hlc`), the removed
 * nodes, and the hashes of the deleted rows' keys.
 */
export function wasDeletedByRemoval(row: DeletedRow, removals: readonly DropRecord[], thisNode: string): boolean {
  const { saved, tombstone, isFromThisHost } = row;
  const hadLaterOwner = (tombstone?.epoch ?? 0) > saved.epoch; // Each new owner raises a row's epoch.
  const keyHash = hashKey(saved.table, saved.key);
  return removals.some((removal) => {
    const hasDeletedRow = isAtTimeOfDeletion(removal, row) && removal.hashes.has(keyHash);
    if (!hasDeletedRow) return false;
    if (removal.nodes.includes(thisNode)) return true;
    // Another host's removal can delete our row too. Suppose that we take over a row of iad-2 during a network
    // partition. The other side still sees the row as iad-2's, and deletes the row when it removes iad-2. The row is
    // ours if we wrote it, and no other worker has taken it over since.
    return isFromThisHost && !hadLaterOwner;
  });
}

/**
 * Whether the removal happened when the row was deleted. A removal gives its tombstones its own timestamp. Without a
 * tombstone, we know only that the deletion came after the row's last write.
 */
function isAtTimeOfDeletion(removal: DropRecord, { saved, tombstone }: DeletedRow): boolean {
  return tombstone === undefined ? removal.hlc >= saved.hlc : removal.hlc === tombstone.hlc;
}
