/**
 * Stores a row from a peer, once the caller has found that the row wins against the local row with the same key.
 *
 * The database's checksum and clock are in memory, so a rollback of the transaction would not undo changes to them.
 * This class therefore leaves both alone, and returns a `MergedRow` from which the caller updates them later.
 */
import type { ChangedRow, Hlc } from "@patina/base";
import { rowHash } from "../rows/row-codec.ts";
import { respellSideData } from "../rows/side-spellings.ts";
import { type IncomingRow, localClock, type LocalRow, type RowMergerParts } from "./competing-rows.ts";
import { storeAsUnknownRow, storeInTable } from "./store-incoming-row.ts";

export interface MergedRow {
  readonly table: string;
  readonly key: Uint8Array;
  /**
   * The row's timestamp, which may be later than its transaction's timestamp. The local clock must advance past it, so
   * that the next local write wins against this row.
   */
  readonly observed: Hlc;
  /** The row's new hash minus its old hash. It is added to the checksum, which is the sum of all row hashes. */
  readonly difference: bigint;
  /** The change in the number of rows: 1 for a new row, -1 for a deleted row, and otherwise 0. */
  readonly growth: number;
  /** The change as readers of the table see it; undefined if the local schema lacks the table. */
  readonly visible: ChangedRow | undefined;
  /** Set if the replaced row's key had another spelling, so that its hash is in another bucket of the checksum. */
  readonly respelled: { readonly key: Uint8Array; readonly hash: bigint } | undefined;
}

export class WinnerWriter {
  readonly #parts: RowMergerParts;

  constructor(parts: RowMergerParts) {
    this.#parts = parts;
  }

  write(incoming: IncomingRow, local: LocalRow): MergedRow {
    const { row, stamp, originIndex: writer, rows: localTable, state: encodedValues } = incoming;
    const { otherSpelling } = local;
    if (otherSpelling !== undefined) {
      localTable?.respell(incoming.key);
      respellSideData(this.#parts.db, row.table, otherSpelling, row.key);
    }

    // A row can be owned by a host, and its `epoch` counts its changes of owner. Update the ownership records. They
    // need the old epoch, because a change of owner ends any recorded dispute about the row.
    const oldEpoch = localClock(local)?.epoch;
    this.#parts.owners.noteMerged(this.#parts.db, row, oldEpoch);

    // Each row is stored with its hash, its timestamp (`hlc`), its writer and its transaction's number (`version`).
    const isDeletion = encodedValues === undefined;
    const newHash = isDeletion ? 0n : rowHash(row.table, row.key, stamp, encodedValues);
    const metadata = { epoch: stamp.epoch, hlc: stamp.hlc, origin: writer, version: stamp.version, hash: newHash };

    // If the local schema lacks the table, the row is kept as an "unknown row", which queries do not see.
    let visible: ChangedRow | undefined;
    if (localTable === undefined) storeAsUnknownRow(this.#parts, incoming, local, metadata);
    else visible = storeInTable(this.#parts, localTable, incoming, local, metadata);

    // The old row, if there was any, was either `stored` in its table or was an `unknown` row.
    const oldRow = local.stored ?? local.unknown;
    const oldHash = oldRow?.clock?.hash ?? 0n;
    const respelled = otherSpelling && oldRow && { key: otherSpelling, hash: oldHash };
    const difference = newHash - oldHash;
    const rowsBefore = oldRow === undefined ? 0 : 1;
    const rowsAfter = isDeletion ? 0 : 1;
    const growth = rowsAfter - rowsBefore;
    return { table: row.table, key: row.key, observed: row.hlc, difference, growth, visible, respelled };
  }
}
