/**
 * Stores a replicated row that has won against the local state, for `RowMerger`. There are three cases: the local
 * schema lacks the row's table, the row is a deletion and leaves a tombstone, or it is inserted or updated.
 *
 * The transaction can still be rolled back, so the digest (the sum of all row hashes) and the local clock, which are in
 * memory, are not updated here. The caller does that later, from the returned `MergedRow`.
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

/** Each row is stored with a "clock", which says when and by whom it was last written, and includes its hash. */
function clockToStore({ row, stamp, originIndex, state: encodedValues }: IncomingRow): HashedClock {
  const hash = encodedValues === undefined ? 0n : rowHash(row.table, row.key, stamp, encodedValues);
  return { epoch: stamp.epoch, hlc: stamp.hlc, origin: originIndex, version: stamp.version, hash };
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
    const { row } = incoming;
    // The epoch counts a row's changes of owner. A higher one ends any dispute between two hosts that claimed the row.
    const oldEpoch = localClock(local)?.epoch;
    this.#parts.owners.noteMerged(this.#parts.db, row, oldEpoch);

    const clock = clockToStore(incoming);
    const visible = this.#writeState(incoming, local, clock);

    const { hash } = clock;
    const oldHash = (local.stored?.clock ?? local.unknown?.clock)?.hash ?? 0n;
    const difference = hash - oldHash;
    const existed = (local.stored ?? local.unknown) !== undefined;
    const exists = incoming.state !== undefined;
    const growth = Number(exists) - Number(existed);
    return { table: row.table, key: row.key, observed: row.hlc, difference, growth, visible };
  }

  /** Stores the row or its tombstone. Returns the change as readers see it, or undefined if the table is unknown. */
  #writeState(incoming: IncomingRow, local: LocalRow, clock: HashedClock): ChangedRow | undefined {
    // `row.key` and `encodedValues` are bytes. `keyValues` and `newValues` are the same data as SQL values.
    const { row, key: keyValues, rows: localTable, decoded: newValues, state: encodedValues } = incoming;
    const { stored, tombstone } = local;
    if (localTable === undefined) {
      this.#keepRowOfUnknownTable(row, encodedValues, clock, tombstone);
      return undefined;
    }
    const isDeletion = newValues === undefined;
    if (isDeletion) return this.#deleteRow(localTable, incoming, local, clock);

    const appBefore = localTable.appOf(keyValues, stored?.values);
    if (this.#overwritesOwnRow(localTable, stored?.clock, clock)) this.#saveCopyIfOwn(localTable, incoming, local);
    const writtenValues = localTable.putState(keyValues, row.key, newValues, clock, stored);
    if (tombstone !== undefined) localTable.dropTombstone(row.key);
    const app = localTable.appOf(keyValues, writtenValues);
    // An app's (service's) latest timestamp must never decrease. If the row has moved from the app `blog` to `shop`,
    // it no longer counts for `blog`, so this records the timestamp for `blog` separately. Otherwise it does nothing.
    localTable.noteAppLeft(appBefore ?? tombstone?.app, app, clock.hlc);
    return { table: localTable.table.name, key: keyValues, kind: "upsert", appBefore, app };
  }

  #deleteRow(localTable: TableRows, incoming: IncomingRow, local: LocalRow, clock: HashedClock): ChangedRow {
    const { row, key } = incoming;
    const appBefore = localTable.appOf(key, local.stored?.values);
    this.#saveCopyIfOwn(localTable, incoming, local);
    localTable.noteAppLeft(appBefore ?? local.tombstone?.app, row.app, clock.hlc);
    if (local.stored !== undefined) localTable.delete(key);
    localTable.clearUnknown(row.key); // Also delete any values that were kept aside for lack of a matching column.
    localTable.putTombstone(row.key, clock, row.app);
    return { table: localTable.table.name, key, kind: "delete", appBefore, app: undefined };
  }

  /**
   * Another node may delete or overwrite this host's row by mistake, for example by removing a host that still runs.
   * The copy lets this host write the row again.
   */
  #saveCopyIfOwn(localTable: TableRows, { row, key }: IncomingRow, { stored }: LocalRow): void {
    const { db, owners } = this.#parts;
    keepIfOwn(db, owners.self.worker, { rows: localTable, key, keyBytes: row.key, stored });
  }

  /**
   * Keeps the row until a later schema adds its table. It stores the values that were hashed (`state`), because the row
   * as received may also have columns that were dropped from the schema.
   */
  #keepRowOfUnknownTable(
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

  /** Whether another node is overwriting an owned row that this node wrote, without becoming its owner. */
  #overwritesOwnRow(rows: TableRows, before: Clock | undefined, after: Clock): boolean {
    if (!rows.hasOwners || before === undefined) return false;
    const hasChangedOwner = before.epoch !== after.epoch;
    if (hasChangedOwner || before.origin === after.origin) return false;
    const { origins, owners } = this.#parts;
    // A writer's id begins with the id of its node.
    const isWrittenByThisNode = ({ origin }: Clock): boolean => origins.originOf(origin).startsWith(owners.self.node);
    return isWrittenByThisNode(before) && !isWrittenByThisNode(after);
  }
}
