/**
 * Stores a replicated row that has won against the local state, for `RowMerger`. There are three cases: the local
 * schema lacks the row's table, the row is a deletion and leaves a tombstone, or it is inserted or updated.
 *
 * The digest (the sum of all row hashes) and the local clock are in memory, and are not updated here. The caller
 * updates them from the returned `MergedRow` once all rows of the change are written, because the change can still be
 * rolled back until then.
 */
import type { ChangedRow, Hlc } from "@patina/base";
import { keepIfOwn } from "../rows/kept-rows.js";
import type { RowChange } from "../rows/body-codec.js";
import { rowHash } from "../rows/row-codec.js";
import type { Clock, HashedClock } from "../rows/row-clock.js";
import type { TableRows } from "../rows/rows.js";
import { dropTombstone, putTombstone, type Tombstone } from "../rows/tombstones.js";
import { type IncomingRow, localClock, type LocalRow, type RowMergerParts } from "./competing-rows.js";

export interface MergedRow {
  readonly table: string;
  readonly key: Uint8Array;
  /**
   * The row's timestamp, which may be later than its change's. The local clock must advance past it, so that a later
   * local write wins.
   */
  readonly observed: Hlc;
  /** The amount to add to the digest: the row's new hash minus its old hash. */
  readonly difference: bigint;
  /** 1 for a new row, -1 for a deleted one, and otherwise 0. */
  readonly growth: number;
  /** The change as readers of the table see it; undefined while the table is unknown. */
  readonly visible: ChangedRow | undefined;
}

export class WinnerWriter {
  readonly #parts: RowMergerParts;

  constructor(parts: RowMergerParts) {
    this.#parts = parts;
  }

  /**
   * `incoming.state` has the row's encoded values, and is undefined for a deletion. The losing `local` row, if any, is
   * `stored` in its table, kept aside because its table is `unknown`, or a `tombstone`.
   */
  write(incoming: IncomingRow, local: LocalRow): MergedRow {
    const { row, stamp, originIndex: origin, state } = incoming;
    const { epoch, hlc, version } = stamp;
    // Update the ownership records. The epoch counts the row's changes of owner, and a new one ends any dispute.
    this.#parts.owners.noteMerged(this.#parts.db, row, localClock(local)?.epoch);
    const hash = state === undefined ? 0n : rowHash(row.table, row.key, stamp, state);
    const oldHash = (local.stored?.clock ?? local.unknown?.clock)?.hash ?? 0n;
    const difference = hash - oldHash;
    const visible = this.#writeState(incoming, local, { epoch, hlc, origin, version, hash });
    const existed = (local.stored ?? local.unknown) !== undefined;
    const exists = state !== undefined;
    const growth = Number(exists) - Number(existed);
    return { table: row.table, key: row.key, observed: row.hlc, difference, growth, visible };
  }

  /** Stores the row or its tombstone. Returns the change as readers see it, or undefined if the table is unknown. */
  #writeState(
    { row, key, rows, decoded, state }: IncomingRow,
    { stored, tombstone }: LocalRow,
    clock: HashedClock,
  ): ChangedRow | undefined {
    const isTableUnknown = rows === undefined;
    if (isTableUnknown) {
      this.#writeUnknown(row, state, clock, tombstone);
      return undefined;
    }
    const table = rows.table.name;
    const appBefore = rows.appOf(key, stored?.values);
    // If the row moves to another app, `noteAppLeft` preserves the latest timestamp of the app that it leaves.
    const lastApp = appBefore ?? tombstone?.app;
    const isDeletion = decoded === undefined;
    // If another node deletes or overwrites one of this worker's rows, save the row so that it can be rewritten.
    if (isDeletion || this.#overwritesOwnRow(rows, stored?.clock, clock))
      keepIfOwn(this.#parts.db, this.#parts.owners.self.worker, { rows, key, keyBytes: row.key, stored });
    if (isDeletion) {
      rows.noteAppLeft(lastApp, row.app, clock.hlc);
      if (stored !== undefined) rows.delete(key);
      rows.clearUnknown(row.key);
      rows.putTombstone(row.key, clock, row.app);
      return { table, key, kind: "delete", appBefore, app: undefined };
    }
    const values = rows.putState(key, row.key, decoded, clock, stored);
    if (tombstone !== undefined) rows.dropTombstone(row.key);
    const app = rows.appOf(key, values);
    rows.noteAppLeft(lastApp, app, clock.hlc);
    return { table, key, kind: "upsert", appBefore, app };
  }

  /**
   * Keeps the row until a later schema adds its table. `state` has no dropped columns, so it matches the row's hash.
   */
  #writeUnknown(
    { table, key, app }: RowChange,
    state: Uint8Array | undefined,
    clock: HashedClock,
    tombstone: Tombstone | undefined,
  ): void {
    const { db, unknownRows } = this.#parts;
    if (state === undefined) {
      unknownRows.drop(db, table, key);
      putTombstone(db, table, key, { ...clock, app });
      return;
    }
    unknownRows.put(db, table, key, { clock, state });
    if (tombstone !== undefined) dropTombstone(db, table, key);
  }

  /** Whether another node is overwriting an owned row that this node wrote, without a claim or a hand-over. */
  #overwritesOwnRow(rows: TableRows, before: Clock | undefined, after: Clock): boolean {
    if (!rows.hasOwners || before === undefined) return false;
    const hasChangedOwner = before.epoch !== after.epoch;
    if (hasChangedOwner || before.origin === after.origin) return false;
    const { origins, owners } = this.#parts;
    const isWrittenByThisNode = ({ origin }: Clock): boolean => origins.originOf(origin).startsWith(owners.self.node);
    return isWrittenByThisNode(before) && !isWrittenByThisNode(after);
  }
}
