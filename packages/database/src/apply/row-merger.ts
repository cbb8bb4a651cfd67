/**
 * Merges one row of a replicated change into the local database, for `ChangeApplier`:
 *
 * 1. Decode the incoming row, and read the local row or tombstone with the same key.
 * 2. Let `resolve` decide which state wins. It is the one with the greater timestamp (`stamp`).
 * 3. Record any conflict between the owners of the two states, such as two workers that both claimed the row.
 * 4. Write the incoming state if it has won.
 */
import type { Change, OwnershipConflict } from "@patina/base";
import { resolve, type RowState } from "../owners/resolve.js";
import type { RowChange } from "../rows/body-codec.js";
import {
  decodeIncoming,
  type IncomingRow,
  localClock,
  type LocalRow,
  readLocal,
  type RowMergerParts,
} from "./competing-rows.js";
import { type MergedRow, WinnerWriter } from "./winner-writer.js";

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
    const { incomingWins, conflict } = resolve(this.#localState(local, incoming), incomingState(incoming), owners.self);
    const place = { table: row.table, key: incoming.key, keyBytes: row.key };
    const conflicts = conflict === undefined ? [] : owners.record(db, place, conflict);
    return { merged: incomingWins ? this.#writer.write(incoming, local) : undefined, conflicts };
  }

  /**
   * Converts the local row to the form that `resolve` compares. `rows` gives access to the row's table. It is undefined
   * if the local schema lacks the table or gives it another key, and the owner of a live row is then unknown.
   */
  #localState(local: LocalRow, { row: { table, key }, rows }: IncomingRow): RowState | undefined {
    // A live row is either `stored` in its table, or is kept as `unknown` because the schema has no place for it.
    const { stored, unknown } = local;
    const clock = localClock(local);
    if (clock === undefined) return undefined;
    const { db, owners, origins } = this.#parts;
    const { epoch, hlc, origin, version } = clock;
    const stamp = { epoch, hlc, origin: origins.originOf(origin), version };
    // The ownership mark holds the last owner of a deleted row. If the row has changed owners, it also holds the `cut`:
    // the timestamp of the last write that the new owner had seen.
    const mark = owners.marks.read(db, table, key, epoch);
    if (stored === undefined && unknown === undefined) {
      return { stamp, owner: mark?.owner, cut: mark?.cut, isDeleted: true };
    }
    const owner = unknown === undefined ? rows?.ownerOf(stored?.values) : rows?.ownerOfUnknown(unknown);
    return { stamp, owner, cut: mark?.cut, isDeleted: false };
  }
}

function incomingState({ row, stamp, rows, decoded, state }: IncomingRow): RowState {
  const isDeleted = state === undefined;
  return { stamp, owner: isDeleted ? row.owner : rows?.ownerOf(decoded?.values), cut: row.cut, isDeleted };
}
