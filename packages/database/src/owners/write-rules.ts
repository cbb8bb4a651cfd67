/**
 * Decides whether this worker may make a local write, and whether the write changes the row's owner. In a table with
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
import { AppError, valueToJson } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Self } from "./resolve.js";
import { type OwnershipMark, type OwnershipMarks } from "../rows/ownership-marks.js";
import type { Origins } from "../log/origins.js";
import type { PendingRow } from "../rows/pending-row.js";

export class WriteRules {
  readonly #self: Self;
  readonly #marks: OwnershipMarks;
  readonly #origins: Origins;

  constructor(self: Self, marks: OwnershipMarks, origins: Origins) {
    this.#self = self;
    this.#marks = marks;
    this.#origins = origins;
  }

  /** Assigns a local write its epoch and ownership mark. Throws `not-owner` if this worker may not make the write. */
  authorize(db: Database, row: PendingRow): PendingRow {
    // `row` is the pending write, `row.rows` its table, and `row.before` the timestamp of the row that it replaces.
    const { table } = row.rows;
    // A table without an owner column has no rules to enforce, so the write just keeps any mark that the row has.
    if (!row.rows.hasOwners) return withMark(row, this.#marks.read(db, table.name, row.keyBytes, row.epoch));
    if (row.hlc !== undefined) throw explicitTimestampError(table.name);

    const exists = row.before !== undefined;
    const tombstone = row.hasTombstone ? row.rows.tombstone(row.keyBytes) : undefined;
    const lastWrite = row.before ?? tombstone;
    const mark = lastWrite && this.#marks.read(db, table.name, row.keyBytes, lastWrite.epoch);
    // A deleted row has no owner column, so its last owner comes from the mark.
    const owner = exists ? row.ownerBefore : mark?.owner;
    const nextOwner = this.#ownerAfter(row, owner);

    // Patina itself may delete a row on its owner's behalf, for example when it removes the worker.
    const deletesExistingRow = exists && isDeletion(row);
    if (deletesExistingRow && row.asOwner === true) return withMark(row, mark);
    this.#assertAllowed(row, exists ? owner : undefined, nextOwner);

    // A key without any history starts in the first epoch, and needs no mark.
    if (lastWrite === undefined) return row;
    if (nextOwner === owner && row.isClaim !== true) return withMark({ ...row, epoch: lastWrite.epoch }, mark);
    // The owner changes, or the row is claimed, so a new epoch begins after the last known state.
    const cut = { hlc: lastWrite.hlc, origin: this.#origins.originOf(lastWrite.origin), version: lastWrite.version };
    return withMark({ ...row, epoch: lastWrite.epoch + 1, beginsEpoch: true }, { cut });
  }

  /** A deletion leaves the owner as it is, unless it is also a claim. */
  #ownerAfter(row: PendingRow, owner: string | undefined): string | undefined {
    if (!isDeletion(row)) return row.rows.ownerOf(row.values);
    return row.isClaim === true ? this.#self.worker : owner;
  }

  /** `currentOwner` is undefined if the row has no owner, or does not exist. */
  #assertAllowed(row: PendingRow, currentOwner: string | undefined, nextOwner: string | undefined): void {
    const { worker } = this.#self;
    if (currentOwner === worker) return;
    if (currentOwner !== undefined && row.isClaim !== true) throw notOwner(row, currentOwner, "is");
    // Only the current owner may assign a row to another worker.
    if (nextOwner !== undefined && nextOwner !== worker) throw notOwner(row, nextOwner, "would be");
  }
}

function isDeletion(row: PendingRow): boolean {
  return row.state === undefined;
}

/** Attaches the hand-over timestamp to a write. A deletion also gets the last owner, since it has no owner column. */
function withMark(row: PendingRow, mark: Pick<OwnershipMark, "cut"> | undefined): PendingRow {
  const owner = isDeletion(row) ? row.ownerBefore : undefined;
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
