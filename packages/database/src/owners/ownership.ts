/**
 * Enforces row ownership for local writes, and records changes of owner and conflicts between owners. In a table with
 * an owner column, only the worker named there may write a row:
 *
 *   the row belongs to             worker w may
 *   w                              change it, delete it, name another owner (a hand-over) or none (a release)
 *   no worker, or does not exist   change it, take it, create it for itself or without an owner
 *   another worker                 only claim it: w takes it over
 *
 * Each change of owner, even of a deleted row, starts a new epoch, whose writes win against those of all earlier
 * epochs. An epoch therefore has one owner, unless two workers took the row without knowing of each other. Every write
 * in the epoch carries an ownership mark with the hand-over timestamp (`cut`), which identifies the last state that the
 * new owner had seen.
 */
import {
  AppError,
  type ContestedRow,
  type FencedWrite,
  type Ownership,
  type OwnershipConflict,
  type SqlValue,
  valueToJson,
} from "@patina/base";
import type { Database } from "@patina/sqlite";
import { ConflictLog } from "./conflict-log.js";
import type { Self, StateConflict } from "./resolve.js";
import { type OwnershipMark, OwnershipMarks } from "../rows/ownership-marks.js";
import type { Origins } from "../log/origins.js";
import type { PendingRow } from "../rows/pending-row.js";
import { encodeKey, type RowChange } from "../rows/row-codec.js";
import type { TableRows } from "../rows/rows.js";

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
   * Conflicts that were found while the quarantine was retried for a new schema. The next `ApplyOutcome` reports them.
   */
  readonly unreported: OwnershipConflict[] = [];
  readonly #db: Database;
  readonly #origins: Origins;

  constructor(db: Database, self: Self, origins: Origins, recordsMax: number) {
    this.#db = db;
    this.self = self;
    this.marks = new OwnershipMarks(db);
    this.conflictLog = new ConflictLog(db, recordsMax);
    this.#origins = origins;
  }

  /** Returns the rows that two workers have claimed (`doubtful`), and this node's writes that lost to a new owner. */
  conflicts(): { readonly doubtful: readonly ContestedRow[]; readonly fenced: readonly FencedWrite[] } {
    return { doubtful: this.conflictLog.doubtful(this.#db), fenced: this.conflictLog.fenced(this.#db) };
  }

  doubtfulCount(): number {
    return this.conflictLog.doubtfulCount(this.#db);
  }

  /** Assigns a local write its epoch and ownership mark. Throws `not-owner` if this worker may not make the write. */
  authorize(db: Database, row: PendingRow): PendingRow {
    const { table } = row.rows;
    // A table without an owner column has no rules to enforce, so the write just keeps any mark that the row has.
    if (table.ownerIndex === -1) return withMark(row, this.marks.read(db, table.name, row.keyBytes, row.epoch));
    if (row.hlc !== undefined) throw explicitTimestampError(table.name);
    const exists = row.before !== undefined;
    const tombstone = row.hasTombstone ? row.rows.tombstone(row.keyBytes) : undefined;
    const lastClock = row.before ?? tombstone;
    const mark = lastClock && this.marks.read(db, table.name, row.keyBytes, lastClock.epoch);
    // A deleted row has no owner column, so its last owner comes from the mark.
    const owner = exists ? row.ownerBefore : mark?.owner;
    // A deletion (an undefined `state`) leaves the owner as it is, unless it is also a claim.
    const ownerIfDeleted = row.isClaim === true ? this.self.worker : owner;
    const nextOwner = row.state === undefined ? ownerIfDeleted : row.rows.ownerOf(row.values);
    // Patina itself may delete a row on its owner's behalf, for example when it removes the worker.
    if (row.asOwner === true && exists && row.state === undefined) return withMark(row, mark);
    if (exists) this.#assertMayWrite(row, owner);
    // Only the current owner may assign a row to another worker.
    const isOwnRow = exists && owner === this.self.worker;
    if (nextOwner !== undefined && nextOwner !== this.self.worker && !isOwnRow)
      throw notOwner(row, nextOwner, "would be");
    // A key without any history starts in the first epoch, and needs no mark.
    if (lastClock === undefined) return row;
    if (nextOwner === owner && row.isClaim !== true) return withMark({ ...row, epoch: lastClock.epoch }, mark);
    // The owner changes, or the row is claimed, so a new epoch begins after the last known state.
    const cut = { hlc: lastClock.hlc, origin: this.#origins.originOf(lastClock.origin), version: lastClock.version };
    return withMark({ ...row, epoch: lastClock.epoch + 1, beginsEpoch: true }, { cut, owner: undefined });
  }

  /** Stores the ownership mark of a local write. After a new epoch or a deletion, the row is no longer contested. */
  noteWritten(db: Database, { rows, keyBytes, epoch, mark, beginsEpoch, state }: PendingRow): void {
    const { name } = rows.table;
    this.marks.put(db, name, keyBytes, epoch, mark ?? NO_MARK);
    if (beginsEpoch === true || state === undefined) this.conflictLog.clearContested(db, name, keyBytes);
  }

  /** Like `noteWritten`, for a replicated row that has replaced the local state. */
  noteMerged(db: Database, row: RowChange, epochBefore: number | undefined): void {
    const { table, key, epoch, cut, owner, state } = row;
    this.marks.put(db, table, key, epoch, { cut, owner });
    if (epoch !== epochBefore || state === undefined) this.conflictLog.clearContested(db, table, key);
  }

  /** Records a conflict between two states of a row, and returns what is new about it for callers to report. */
  record(db: Database, address: RowAddress, conflict: StateConflict): OwnershipConflict[] {
    const { table, key, keyBytes } = address;
    const { winner, loser, isFenced, isContested } = conflict;
    const { owner } = winner;
    const { epoch } = winner.stamp;
    const conflicts: OwnershipConflict[] = [];
    if (isContested) {
      const found = { kind: "doubtful", table, key, epoch, owner, other: loser.owner } as const;
      if (this.conflictLog.recordContested(db, keyBytes, found)) conflicts.push(found);
    }
    if (isFenced) {
      const { origin, version } = loser.stamp;
      const isOurs = origin.startsWith(this.self.node);
      const found = { kind: "fenced", table, key, origin, version, owner, epoch, isOurs } as const;
      if (isOurs) this.conflictLog.recordFenced(db, keyBytes, found);
      conflicts.push(found);
    }
    return conflicts;
  }

  #assertMayWrite(row: PendingRow, owner: string | undefined): void {
    if (owner === undefined || owner === this.self.worker || row.isClaim === true) return;
    throw notOwner(row, owner, "is");
  }
}

/** The owner of a row and the epoch in which it became the owner; undefined if there is no such row. */
export function ownershipIn(rows: TableRows | undefined, key: readonly SqlValue[]): Ownership | undefined {
  const row = rows?.read(key, encodeKey(key));
  return row?.clock && { owner: rows?.ownerOf(row.values), epoch: row.clock.epoch };
}

/** Attaches the hand-over timestamp to a write. A deletion also gets the last owner, since it has no owner column. */
function withMark(row: PendingRow, mark: OwnershipMark | undefined): PendingRow {
  const owner = row.state === undefined ? row.ownerBefore : undefined;
  return owner === undefined && mark?.cut === undefined ? row : { ...row, mark: { cut: mark?.cut, owner } };
}

function notOwner({ rows, key }: PendingRow, owner: string, verb: "is" | "would be"): AppError {
  const { name } = rows.table;
  const keyText = key.map((value) => JSON.stringify(valueToJson(value))).join(", ");
  return new AppError("not-owner", `${name} (${keyText}) ${verb} worker ${owner}'s`, {
    hint: "Write through that worker's agent (`patina exec --worker NAME --region REGION SQL`), hand the row over there, or claim the row if that worker is gone.",
    details: { table: name, key: keyText, owner },
  });
}

function explicitTimestampError(table: string): AppError {
  return new AppError("bad-request", `rows of ${table} have owners, so a write cannot set its own timestamp`, {
    hint: "Leave the timestamp out.",
  });
}
