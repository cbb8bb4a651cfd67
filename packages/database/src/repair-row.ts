/**
 * Repairs one row that may have been changed directly in the SQLite file, for `patina verify --scrub --repair`.
 *
 * Patina stores a `clock` with each row that it writes: the row's hash, and its timestamp (`stamp`), which names the
 * writer (`origin`) and the transaction (`version`). A row is sound if it still matches that hash. Otherwise:
 *
 * 1. If a peer has a usable copy, the damaged or missing row is restored from it.
 * 2. If not, a row without a clock is removed, because Patina never wrote it.
 * 3. Any other damaged row stays as it is, and is reported as `unresolved`.
 */
import { type ChangedRow, compareStamps, holds, must, type Stamp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { BucketRow } from "./check/bucket.js";
import type { ChangeLog } from "./log/change-log.js";
import type { Digest } from "./log/digest.js";
import type { Origins } from "./log/origins.js";
import { decodeKey, rowHash } from "./rows/row-codec.js";
import { decodeState, encodeState } from "./rows/state-codec.js";
import type { StoredRow, TableRows } from "./rows/rows.js";

export interface RepairContext {
  readonly db: Database;
  readonly origins: Origins;
  /** The sums of the row hashes, which replicas compare. */
  readonly digest: Digest;
  readonly log: ChangeLog;
}

/** `peerRow` is the peer's sound copy, if it has one. Returns the change that was made, or why there was none. */
export function repairRow(
  { db, origins, digest, log }: RepairContext,
  rows: TableRows,
  keyBytes: Uint8Array,
  peerRow: BucketRow | undefined,
): ChangedRow | "unresolved" | "nothing-to-do" {
  const { table } = rows;
  const key = decodeKey(keyBytes, keyBytes.length);
  const local = rows.read(key, keyBytes);
  const stamp = local?.clock && { ...local.clock, origin: origins.originOf(local.clock.origin) };
  if (local !== undefined && isSound(rows, keyBytes, local, stamp)) return "nothing-to-do";
  const isDeletedHere = local === undefined && rows.tombstone(keyBytes) !== undefined;
  if (isDeletedHere) return "nothing-to-do";
  const appBefore = rows.appOf(key, local?.values);

  if (peerRow?.stamp !== undefined && isUsableCopy(peerRow.stamp, stamp, origins)) {
    const { stamp: peerStamp, state } = peerRow;
    const originIndex = must(origins.knownIndex(peerStamp.origin), "an origin that is held");
    const hash = rowHash(table.name, keyBytes, peerStamp, state);
    const clock = { ...peerStamp, origin: originIndex, hash };
    const values = rows.putState(key, keyBytes, decodeState(table, state, state.length), clock, local);
    // The change log's sweep may have removed the row's key while the row was missing, so the key is logged again.
    log.appendMore(db, originIndex, peerStamp.version, [{ table: table.name, key: keyBytes }]);
    // The digest still includes the hash of a row that vanished or lost its timestamp, so it needs no change then.
    // Otherwise the new hash replaces the old one.
    digest.add(table.name, keyBytes, local?.clock === undefined ? 0n : hash - local.clock.hash);
    return { table: table.name, key, kind: "upsert", appBefore, app: rows.appOf(key, values) };
  }

  if (local === undefined) return "nothing-to-do"; // Replication has yet to deliver the row.
  if (local.clock !== undefined) return "unresolved";
  // A row without a timestamp was inserted directly into the file, so it is removed.
  rows.delete(key);
  rows.clearUnknown(keyBytes);
  return { table: table.name, key, kind: "delete", appBefore, app: undefined };
}

/** Whether the row's values and timestamp still match its stored hash. */
function isSound(
  rows: TableRows,
  key: Uint8Array,
  { values, unknownColumns, clock }: StoredRow,
  stamp: Stamp | undefined,
): boolean {
  if (clock === undefined || stamp === undefined) return false;
  return rowHash(rows.table.name, key, stamp, encodeState(rows.table, values, unknownColumns)) === clock.hash;
}

/** A peer's row is usable if it is not older than the local one, and this replica has already received its version. */
function isUsableCopy(peer: NonNullable<BucketRow["stamp"]>, local: Stamp | undefined, origins: Origins): boolean {
  const isAtLeastAsNew = local === undefined || compareStamps(peer, local) >= 0;
  const hasReceivedVersion = holds(origins.holding(peer.origin), peer.version);
  return isAtLeastAsNew && hasReceivedVersion;
}
