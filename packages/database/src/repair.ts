/**
 * Repairs damaged rows from a peer's copy, for `patina verify --scrub --repair`. It works on one bucket at a time,
 * which is a group of a table's rows with a common checksum in the digest. A row that was changed or deleted directly
 * in the SQLite file is restored, and a row that Patina never wrote is removed. The repair creates no new timestamps
 * and is not replicated, because the peers' rows are already correct.
 */
import { type ChangedRow, compareStamps, holds, must, type Stamp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Bucket, BucketRow } from "./check/bucket.js";
import type { ChangeLog } from "./log/change-log.js";
import type { Digest } from "./log/digest.js";
import type { DatabaseContext } from "./engine.js";
import { tableUnknown } from "./write/object.js";
import type { Origins } from "./log/origins.js";
import { decodeKey, decodeState, encodeState, rowHash, rowId } from "./rows/row-codec.js";
import type { StoredRow, TableRows } from "./rows/rows.js";

interface Parts {
  readonly db: Database;
  readonly origins: Origins;
  readonly digest: Digest;
  readonly log: ChangeLog;
}

export interface Repaired {
  readonly rows: readonly ChangedRow[];
  /** Damaged rows that the peer had no usable copy of. */
  readonly unresolved: number;
}

export class Repairs {
  readonly #context: DatabaseContext;
  readonly #onRepaired: (rows: Repaired["rows"]) => void;

  constructor(context: DatabaseContext, onRepaired: (rows: Repaired["rows"]) => void) {
    this.#onRepaired = onRepaired;
    this.#context = context;
  }

  /**
   * Repairs a bucket with a peer's rows, in one durable transaction. Both lists may be out of date, so each row is read
   * again. Throws `table-unknown`, `store-busy` and `store-failed`.
   */
  repair(table: string, localRows: readonly BucketRow[], peerRows: readonly BucketRow[]): Repaired {
    const { plain: db, origins, digest, guard, engine } = this.#context;
    const { rows, log, transactions } = engine;
    const tableRows = rows.get(table);
    if (tableRows === undefined) throw tableUnknown(table, rows);
    const parts = { db, origins, digest, log };
    const outcome = guard.write(() =>
      transactions.run("FULL", () => repairRows(parts, tableRows, localRows, peerRows)),
    );
    this.#onRepaired(outcome.rows);
    return outcome;
  }

  /** Sets the digest of a bucket to the sum of its rows. False if the digest has changed since they were added up. */
  rebase(table: string, bucket: number, { expected, found }: Pick<Bucket, "expected" | "found">): boolean {
    const { digest, guard, engine } = this.#context;
    const rebase = (): boolean => digest.rebase(table, bucket, expected, found);
    return guard.write(() => engine.transactions.run("FULL", rebase));
  }
}

function repairRows(
  parts: Parts,
  rows: TableRows,
  localRows: readonly BucketRow[],
  peerRows: readonly BucketRow[],
): Repaired {
  const soundPeerRows = new Map(
    peerRows.filter(({ isSound }) => isSound).map((row) => [rowId(rows.table.name, row.key), row]),
  );
  const changed: ChangedRow[] = [];
  let unresolved = 0;
  // Check the damaged local rows, and all of the peer's rows, since any of those may be missing here.
  const suspects = [...localRows.filter(({ isSound }) => !isSound), ...peerRows];
  const distinctSuspects = new Map(suspects.map((row) => [rowId(rows.table.name, row.key), row]));
  for (const { key } of distinctSuspects.values()) {
    const outcome = repairRow(parts, rows, key, soundPeerRows.get(rowId(rows.table.name, key)));
    if (outcome === "unresolved") unresolved++;
    else if (outcome !== undefined) changed.push(outcome);
  }
  return { rows: changed, unresolved };
}

/**
 * Repairs one row, given the peer's intact copy if there is one. Returns the change that was made, `unresolved` if the
 * row stays damaged, or undefined if nothing needed to be done.
 */
function repairRow(
  parts: Parts,
  rows: TableRows,
  keyBytes: Uint8Array,
  offered: BucketRow | undefined,
): ChangedRow | "unresolved" | undefined {
  const { origins, digest } = parts;
  const { table } = rows;
  const key = decodeKey(keyBytes, keyBytes.length);
  const local = rows.read(key, keyBytes);
  const stamp = local?.clock && { ...local.clock, origin: origins.originOf(local.clock.origin) };
  if (local !== undefined && isSound(rows, keyBytes, local, stamp)) return undefined;
  const peerStamp = offered?.stamp;
  // The peer's row is usable if it is not older than the local one, this replica has already received its version, and
  // the row has not been deleted here.
  const isAtLeastAsNew = peerStamp !== undefined && (stamp === undefined || compareStamps(peerStamp, stamp) >= 0);
  const isHeld = peerStamp !== undefined && holds(origins.holding(peerStamp.origin), peerStamp.version);
  const isDeleted = local === undefined && rows.tombstone(keyBytes) !== undefined;
  const appBefore = rows.appOf(key, local?.values);
  if (offered !== undefined && peerStamp !== undefined && isAtLeastAsNew && isHeld && !isDeleted) {
    const clock = { ...peerStamp, origin: must(origins.knownIndex(peerStamp.origin), "an origin that is held") };
    const hash = rowHash(table.name, keyBytes, peerStamp, offered.state);
    const values = rows.putState(
      key,
      keyBytes,
      decodeState(table, offered.state, offered.state.length),
      { ...clock, hash },
      local,
    );
    // The change log's sweep may have removed the row's key while the row was missing, so the key is logged again.
    parts.log.appendMore(parts.db, clock.origin, peerStamp.version, [{ table: table.name, key: keyBytes }]);
    // The digest still includes the hash of a row that vanished or lost its timestamp, so it needs no change then.
    // Otherwise the new hash replaces the old one.
    digest.add(table.name, keyBytes, local?.clock === undefined ? 0n : hash - local.clock.hash);
    return { table: table.name, key, kind: "upsert", appBefore, app: rows.appOf(key, values) };
  }
  if (local === undefined) return undefined; // The row was deleted here, or replication has yet to deliver it.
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
