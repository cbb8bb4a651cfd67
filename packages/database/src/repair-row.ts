/**
 * Repairs one row that may have been changed directly in the SQLite file, for `patina verify --scrub --repair`.
 * Patina stores a `clock` (timestamp and hash) with every row. An edited row no longer matches its hash, and a row that
 * was inserted directly has no clock.
 */
import { type ChangedRow, compareStamps, holds, must, type Stamp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { BucketRow } from "./check/bucket.ts";
import type { ChangeLog } from "./log/change-log.ts";
import type { Digest } from "./log/digest.ts";
import type { Origins } from "./log/origins.ts";
import { decodeKey, rowHash } from "./rows/row-codec.ts";
import { decodeState, encodeState } from "./rows/state-codec.ts";
import { otherSpellingOf, type StoredRow, type TableRows } from "./rows/rows.ts";

export interface RepairContext {
  readonly db: Database;
  readonly origins: Origins;
  /** The sums of the row hashes, which replicas compare. */
  readonly digest: Digest;
  readonly log: ChangeLog;
}

/** Returns the change that repaired the row, or why nothing changed. `peerRow` is a peer's intact copy, if any. */
export function repairRow(
  { db, origins, digest, log }: RepairContext,
  rows: TableRows,
  keyBytes: Uint8Array,
  peerRow: BucketRow | undefined,
): ChangedRow | "unresolved" | "nothing-to-do" {
  const { table } = rows;
  const key = decodeKey(keyBytes, keyBytes.length);
  // Another spelling is another state of the row, and replication decides between the two.
  if (otherSpellingOf(db, table.name, rows, { key, keyBytes }) !== undefined) return "nothing-to-do";
  const local = rows.read(key, keyBytes);
  // A stored clock names its writer (`origin`) by a local number. Hashes and peers use a stamp, which has the full id.
  const localStamp = local?.clock && { ...local.clock, origin: origins.originOf(local.clock.origin) };

  // 1. An intact row, or one that was properly deleted, needs no repair.
  if (local !== undefined && isIntact(rows, keyBytes, local, localStamp)) return "nothing-to-do";
  const isDeletedHere = local === undefined && rows.tombstone(keyBytes) !== undefined;
  if (isDeletedHere) return "nothing-to-do";
  const appBefore = rows.appOf(key, local?.values);

  // 2. The row is damaged or missing. If possible, store the peer's copy, with the peer's timestamp.
  if (peerRow?.stamp !== undefined && isUsableCopy(peerRow.stamp, localStamp, origins)) {
    const { stamp: peerStamp, state } = peerRow;
    const writerNumber = must(origins.knownIndex(peerStamp.origin), "an origin that is held");
    const hash = rowHash(table.name, keyBytes, peerStamp, state);
    const clock = { ...peerStamp, origin: writerNumber, hash };
    const values = rows.putPeerRow(key, keyBytes, decodeState(table, state, state.length), clock, local);

    // The change log lists each transaction's keys. It may have dropped the key of a missing row, so add the key again.
    log.appendPartialVersion(db, writerNumber, peerStamp.version, [{ table: table.name, key: keyBytes }]);
    // Replace the row's old hash in the digest. If the row or its clock was deleted directly in the file, nothing
    // subtracted the hash. The digest then still includes the row, so add 0.
    digest.add(table.name, keyBytes, local?.clock === undefined ? 0n : hash - local.clock.hash);
    return { table: table.name, key, kind: "upsert", appBefore, app: rows.appOf(key, values) };
  }

  // 3. There is no usable copy.
  if (local === undefined) return "nothing-to-do"; // Replication has yet to deliver the row.
  if (local.clock !== undefined) return "unresolved"; // The damaged row stays as it is.
  // The row has no clock, so Patina never wrote it. Remove the row, and any values for columns outside the schema.
  rows.delete(key);
  rows.resetUnknownData(keyBytes);
  return { table: table.name, key, kind: "delete", appBefore, app: undefined };
}

/** Whether the row's values and timestamp still match its stored hash. */
function isIntact(
  rows: TableRows,
  key: Uint8Array,
  { values, unknownColumns, clock }: StoredRow,
  stamp: Stamp | undefined,
): boolean {
  if (clock === undefined || stamp === undefined) return false;
  return rowHash(rows.table.name, key, stamp, encodeState(rows.table, values, unknownColumns)) === clock.hash;
}

/** Whether the peer's row is at least as new as the local row, and is from a transaction that this replica has. */
function isUsableCopy(peer: NonNullable<BucketRow["stamp"]>, local: Stamp | undefined, origins: Origins): boolean {
  const isAtLeastAsNew = local === undefined || compareStamps(peer, local) >= 0;
  const hasReceivedVersion = holds(origins.holding(peer.origin), peer.version);
  return isAtLeastAsNew && hasReceivedVersion;
}
