/**
 * Merges one row of a replicated change into the local database:
 *
 * 1. Decode the incoming row, and read the local row or tombstone (record of a deletion) with the same key.
 * 2. Let `resolve` compare the two states. The state with the greater timestamp (`stamp`) wins.
 * 3. Record any conflict about which worker owns the row, as when two workers have both claimed it.
 * 4. Write the incoming state if it has won.
 */
import type { Change, OwnershipConflict, Stamp } from "@patina/base";
import { resolve, type RowState } from "../owners/resolve.ts";
import type { RowChange } from "../rows/body-codec.ts";
import { compareStates, hasOtherSpellings } from "../rows/key-spellings.ts";
import { rowHash } from "../rows/row-codec.ts";
import {
  decodeIncoming,
  type IncomingRow,
  localClock,
  type LocalRow,
  readLocal,
  type RowMergerParts,
} from "./competing-rows.ts";
import { type MergedRow, WinnerWriter } from "./winner-writer.ts";

export interface MergeOutcome {
  /** Undefined if the local state won, or the row's table was dropped. */
  readonly merged: MergedRow | undefined;
  readonly conflicts: readonly OwnershipConflict[];
}

export class RowMerger {
  readonly #parts: RowMergerParts;
  readonly #writer: WinnerWriter;

  constructor(parts: RowMergerParts) {
    this.#parts = parts;
    this.#writer = new WinnerWriter(parts);
  }

  /** Throws if the row cannot be decoded, or if SQLite rejects it. */
  merge(change: Change, originIndex: number, row: RowChange): MergeOutcome {
    const incoming = decodeIncoming(this.#parts, change, originIndex, row);
    if (incoming === undefined) return { merged: undefined, conflicts: [] }; // Its table was dropped.
    const { db, owners } = this.#parts;
    const local = readLocal(this.#parts, incoming);
    const localState = this.#localState(local, incoming);
    const { incomingWins, conflict } = resolve(localState, incomingState(incoming), owners.self);
    // The record is made under the local spelling, and moves with the row if the incoming state wins.
    const place = { table: row.table, key: incoming.key, keyBytes: local.otherSpelling ?? row.key };
    const conflicts = conflict === undefined ? [] : owners.recordConflict(db, place, conflict);
    const wins = incomingWins || (localState !== undefined && winsTie(incoming, local, localState.stamp));
    return { merged: wins ? this.#writer.write(incoming, local) : undefined, conflicts };
  }

  /** Converts the local row to the form that `resolve` compares. Undefined if no write of this key is recorded. */
  #localState(local: LocalRow, incoming: IncomingRow): RowState | undefined {
    const lastWrite = localClock(local);
    if (lastWrite === undefined) return undefined;
    const { db, owners, origins } = this.#parts;
    // `epoch` counts the row's changes of owner, `hlc` is the write's time, and `version` is its transaction's number.
    const { epoch, hlc, origin: writerIndex, version } = lastWrite;
    const stamp = { epoch, hlc, origin: origins.originOf(writerIndex), version };

    // A side table records how the row changed hands, and who owned it if it has been deleted.
    const ownership = owners.marks.read(db, incoming.row.table, local.otherSpelling ?? incoming.row.key, epoch);
    // If worker B took the row over from A, `cut` is the last write that B had seen. A later write by A is a conflict.
    const cut = ownership?.cut;

    // A live row is either `stored` in its table, or is kept as `unknown` because the schema has no place for it.
    const isDeleted = local.stored === undefined && local.unknown === undefined;
    const owner = isDeleted ? ownership?.owner : ownerOfLiveRow(local, incoming.rows);
    return { stamp, owner, cut, isDeleted };
  }
}

/** Whether the incoming state wins although its timestamp is not greater. Only ambiguous keys can have such ties. */
function winsTie({ row, key, rows, stamp, state }: IncomingRow, local: LocalRow, localStamp: Stamp): boolean {
  if (rows?.table.hasCollatedKey !== true && !hasOtherSpellings(key, rows?.table)) return false;
  const hash = state && rowHash(row.table, row.key, stamp, state);
  const localHash = (local.stored ?? local.unknown)?.clock?.hash;
  const ours = { stamp: localStamp, keyBytes: local.otherSpelling ?? row.key, hash: localHash };
  return compareStates({ stamp, keyBytes: row.key, hash }, ours) > 0;
}

/** Reads the owner from the row's owner column. Without a local table, that column is unknown, and so is the owner. */
function ownerOfLiveRow({ stored, unknown }: LocalRow, localTable: IncomingRow["rows"]): RowState["owner"] {
  if (localTable === undefined) return undefined;
  return unknown === undefined ? localTable.ownerOf(stored?.values) : localTable.ownerOfUnknown(unknown);
}

/** Converts the incoming row to the form that `resolve` compares. */
function incomingState({ row, stamp, rows: localTable, decoded, state: encodedValues }: IncomingRow): RowState {
  const isDeleted = encodedValues === undefined;
  // A deletion has no column values, so it carries its owner separately.
  const owner = isDeleted ? row.owner : localTable?.ownerOf(decoded?.values);
  return { stamp, owner, cut: row.cut, isDeleted };
}
