/**
 * Keeps the records by which Patina reports that two workers have competed for a row. A row's owner is the only worker
 * that may write it, and the row's `epoch` counts its changes of owner. Suppose that worker A is isolated from the
 * region, and worker B takes over one of its rows. Two kinds of conflict can follow, which go into `conflictLog`:
 *
 * - A keeps writing the row. These writes lose to B, who never saw them, and are called `fenced`.
 * - Worker C takes the row over too, without knowing of B. The row is contested, which reports call `doubtful`.
 *
 * To detect them, a mark is stored beside the row. It has the timestamp of the last write that B had seen (`cut`), and
 * for a deleted row also the last owner.
 *
 * A local write calls `authorize` and then `noteWritten`. A replicated row calls `recordConflict` if it conflicts with
 * the local state, and `noteMerged` if it wins.
 */
import type { ContestedRow, FencedWrite, Ownership, OwnershipConflict, SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { ConflictLog } from "./conflict-log.ts";
import type { Self, StateConflict } from "./resolve.ts";
import { type OwnershipMark, OwnershipMarks } from "../rows/ownership-marks.ts";
import type { Origins } from "../log/origins.ts";
import type { PendingRow } from "../rows/pending-row.ts";
import type { RowChange } from "../rows/body-codec.ts";
import { encodeKey } from "../rows/row-codec.ts";
import type { TableRows } from "../rows/rows.ts";
import { WriteRules } from "./write-rules.ts";

/** The row that a conflict is about. */
export interface RowAddress {
  readonly table: string;
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
}

const NO_MARK: OwnershipMark = { cut: undefined, owner: undefined };

export class Owners {
  readonly self: Self;
  readonly marks: OwnershipMarks;
  readonly conflictLog: ConflictLog;
  /**
   * After a schema change, the database retries the changes that it could not apply before. The conflicts that this
   * reveals wait here, and are reported with the next batch of replicated changes.
   */
  readonly unreported: OwnershipConflict[] = [];
  readonly #db: Database;
  readonly #rules: WriteRules;

  constructor(db: Database, self: Self, origins: Origins, recordsMax: number) {
    this.#db = db;
    this.self = self;
    this.marks = new OwnershipMarks(db);
    this.conflictLog = new ConflictLog(db, recordsMax);
    this.#rules = new WriteRules(self, this.marks, origins);
  }

  /** Returns the rows that two workers have claimed (`doubtful`), and this node's writes that lost to a new owner. */
  conflicts(): { readonly doubtful: readonly ContestedRow[]; readonly fenced: readonly FencedWrite[] } {
    return { doubtful: this.conflictLog.contestedRows(this.#db), fenced: this.conflictLog.fencedWrites(this.#db) };
  }

  contestedCount(): number {
    return this.conflictLog.contestedCount(this.#db);
  }

  /** Assigns a local write its epoch and ownership mark. Throws `not-owner` if this worker may not make the write. */
  authorize(db: Database, row: PendingRow): PendingRow {
    return this.#rules.authorize(db, row);
  }

  /** Stores the ownership mark of a local write. After a new epoch or a deletion, the row is no longer contested. */
  noteWritten(db: Database, { rows, keyBytes, epoch, mark, beginsEpoch, state, asOwner }: PendingRow): void {
    const { name } = rows.table;
    this.marks.put(db, name, keyBytes, epoch, mark ?? NO_MARK);
    const isDeletion = state === undefined;
    if (beginsEpoch === true || isDeletion) this.conflictLog.clearContested(db, name, keyBytes);
    // The worker has brought back a row that the region had dropped, so its scheduler must not stop that workload.
    if (asOwner === true && !isDeletion) this.conflictLog.clearFenced(db, name, keyBytes, epoch);
  }

  /** Like `noteWritten`, for a replicated row that has replaced the local state. */
  noteMerged(db: Database, row: RowChange, epochBefore: number | undefined): void {
    const { table, key, epoch, cut, owner, state } = row;
    this.marks.put(db, table, key, epoch, { cut, owner });
    const isDeletion = state === undefined;
    if (epoch !== epochBefore || isDeletion) this.conflictLog.clearContested(db, table, key);
  }

  /** Records a conflict between two states of a row, and returns what is new about it for callers to report. */
  recordConflict(db: Database, address: RowAddress, conflict: StateConflict): OwnershipConflict[] {
    const { table, key, keyBytes } = address;
    const { winner, loser, isFenced, isContested } = conflict;
    const { owner } = winner;
    const { epoch } = winner.stamp;
    const conflicts: OwnershipConflict[] = [];
    if (isContested) {
      const found = { kind: "doubtful", table, key, epoch, owner, other: loser.owner } as const;
      const isNew = this.conflictLog.recordContested(db, keyBytes, found);
      if (isNew) conflicts.push(found);
    }
    if (isFenced) {
      // These identify the lost write: its writer's id, which begins with the node id, and its transaction number.
      const { origin, version } = loser.stamp;
      const isOurs = origin.startsWith(this.self.node);
      const found = { kind: "fenced", table, key, origin, version, owner, epoch, isOurs } as const;
      if (isOurs) this.conflictLog.recordFenced(db, keyBytes, found);
      conflicts.push(found);
    }
    return conflicts;
  }
}

/** The owner of a row and the epoch in which it became the owner; undefined if there is no such row. */
export function ownershipIn(rows: TableRows | undefined, key: readonly SqlValue[]): Ownership | undefined {
  const row = rows?.read(key, encodeKey(key));
  return row?.clock && { owner: rows?.ownerOf(row.values), epoch: row.clock.epoch };
}
