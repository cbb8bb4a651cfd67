/**
 * Stores a row from a peer, once the caller has found that it wins against the local row with the same key.
 *
 * The transaction can still be rolled back, so the database's checksum and clock, which are in memory, are not updated
 * here. The caller does that later, from the returned `MergedRow`.
 */
import type { ChangedRow, Hlc } from "@patina/base";
import { rowHash } from "../rows/row-codec.js";
import { type IncomingRow, localClock, type LocalRow, type RowMergerParts } from "./competing-rows.js";
import { storeAside, storeInTable } from "./store-incoming-row.js";

export interface MergedRow {
  readonly table: string;
  readonly key: Uint8Array;
  /**
   * The row's timestamp on the hybrid logical clock (HLC), which may be later than its transaction's. The local clock
   * must advance past it, so that a later local write wins.
   */
  readonly observed: Hlc;
  /** The row's new hash minus its old hash. It is added to the checksum, which is the sum of all row hashes. */
  readonly difference: bigint;
  /** 1 for a new row, -1 for a deleted one, and otherwise 0. */
  readonly growth: number;
  /** The change as readers of the table see it; undefined if the local schema lacks the table. */
  readonly visible: ChangedRow | undefined;
}

export class WinnerWriter {
  readonly #parts: RowMergerParts;

  constructor(parts: RowMergerParts) {
    this.#parts = parts;
  }

  write(incoming: IncomingRow, local: LocalRow): MergedRow {
    const { row, stamp, originIndex: writer, rows: localTable, state: encodedValues } = incoming;

    // Record which host owns the row. The epoch counts its changes of owner, and a rise ends any dispute over the row.
    const oldEpoch = localClock(local)?.epoch;
    this.#parts.owners.noteMerged(this.#parts.db, row, oldEpoch);

    // Each row is stored with its hash and its `stamp`: when it was written, by whom, and in which transaction.
    const isDeletion = encodedValues === undefined;
    const newHash = isDeletion ? 0n : rowHash(row.table, row.key, stamp, encodedValues);
    const metadata = { epoch: stamp.epoch, hlc: stamp.hlc, origin: writer, version: stamp.version, hash: newHash };

    // The peer's schema may have a table that is unknown here. Its rows are kept aside, where queries do not see them.
    let visible: ChangedRow | undefined;
    if (localTable === undefined) storeAside(this.#parts, incoming, local, metadata);
    else visible = storeInTable(this.#parts, localTable, incoming, local, metadata);

    // The old row was likewise either in its table (`stored`) or kept aside (`unknown`), if it existed at all.
    const oldRow = local.stored ?? local.unknown;
    const difference = newHash - (oldRow?.clock?.hash ?? 0n);
    const rowsBefore = oldRow === undefined ? 0 : 1;
    const rowsAfter = isDeletion ? 0 : 1;
    return { table: row.table, key: row.key, observed: row.hlc, difference, growth: rowsAfter - rowsBefore, visible };
  }
}
