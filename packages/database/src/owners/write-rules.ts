/**
 * Decides whether this worker may make a local write, and whether the write changes the row's owner. In a table with
 * an owner column, that depends on the worker named there:
 *
 *   the row belongs to             worker w may
 *   w                              change it, delete it, name another owner (a hand-over) or none (a release)
 *   no worker, or does not exist   change it, take it, create it for itself or without an owner
 *   another worker                 only take it over, with a write that asks for that (`isClaim`)
 *
 * The one exception is a deletion that Patina itself makes on the owner's behalf (`asOwner`).
 *
 * A row's `epoch` counts its changes of owner, and a write with a higher epoch always wins. Its `mark` has two fields:
 * - `cut` is the last write that the new owner had seen, so that the former owner can tell which writes it has lost.
 * - `owner` is the last owner of a deleted row, which no longer has an owner column.
 */
import { AppError, valueToJson } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Self } from "./resolve.ts";
import { type OwnershipMark, type OwnershipMarks } from "../rows/ownership-marks.ts";
import type { Origins } from "../log/origins.ts";
import type { PendingRow } from "../rows/pending-row.ts";
import type { Clock } from "../rows/row-clock.ts";

const NO_OWNER = undefined;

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
    const { rows: tableRows, keyBytes, hlc: explicitTimestamp } = row;
    const { table } = tableRows;
    // A table without an owner column has no rules to enforce, so the write just keeps any mark that the row has.
    if (!tableRows.hasOwners) return withMark(row, this.#marks.read(db, table.name, keyBytes, row.epoch));
    if (explicitTimestamp !== undefined) throw explicitTimestampError(table.name);

    // The row exists (`before` is its last write), has been deleted, or is new.
    const tombstone = row.hasTombstone ? tableRows.tombstone(keyBytes) : undefined;
    if (row.before !== undefined) return this.#authorizeExisting(db, row, row.before);
    if (tombstone !== undefined) return this.#authorizeDeleted(db, row, tombstone);
    // A key without any history starts in the first epoch, and needs no mark.
    this.#assertAllowed(row, NO_OWNER, this.#ownerAfter(row, NO_OWNER));
    return row;
  }

  /** Authorises a write that changes or deletes a live row. */
  #authorizeExisting(db: Database, row: PendingRow, lastWrite: Clock): PendingRow {
    const storedMark = this.#marks.read(db, row.rows.table.name, row.keyBytes, lastWrite.epoch);
    // Patina itself may delete any row on its owner's behalf, for example when it removes the worker.
    if (isDeletion(row) && row.asOwner === true) return withMark(row, storedMark);
    const nextOwner = this.#ownerAfter(row, row.ownerBefore);
    this.#assertAllowed(row, row.ownerBefore, nextOwner);
    // A new owner or an explicit claim raises the epoch. Any other write keeps the epoch and the mark.
    if (nextOwner !== row.ownerBefore || row.isClaim === true) return this.#asChangeOfOwner(row, lastWrite);
    return withMark({ ...row, epoch: lastWrite.epoch }, storedMark);
  }

  /**
   * Authorises a write to a deleted row. Nobody owns such a row, so any worker may recreate it. Recreating the row for
   * a worker other than its last owner counts as a change of owner.
   */
  #authorizeDeleted(db: Database, row: PendingRow, lastWrite: Clock): PendingRow {
    const storedMark = this.#marks.read(db, row.rows.table.name, row.keyBytes, lastWrite.epoch);
    const lastOwner = storedMark?.owner;
    const nextOwner = this.#ownerAfter(row, lastOwner);
    this.#assertAllowed(row, NO_OWNER, nextOwner);
    if (nextOwner !== lastOwner || row.isClaim === true) return this.#asChangeOfOwner(row, lastWrite);
    return withMark({ ...row, epoch: lastWrite.epoch }, storedMark);
  }

  /**
   * Raises the epoch, and records `lastWrite` in the mark's field `cut`. Each epoch thus has one owner, unless two
   * workers took the row without knowing of each other. `beginsEpoch` says that this write settles any such conflict.
   */
  #asChangeOfOwner(row: PendingRow, lastWrite: Clock): PendingRow {
    const writerId = this.#origins.originOf(lastWrite.origin);
    const lastWriteSeen = { hlc: lastWrite.hlc, origin: writerId, version: lastWrite.version };
    return withMark({ ...row, epoch: lastWrite.epoch + 1, beginsEpoch: true }, { cut: lastWriteSeen });
  }

  /** Returns the row's owner after the write. A deletion keeps `owner`, unless the deletion is also a claim. */
  #ownerAfter(row: PendingRow, owner: string | undefined): string | undefined {
    if (!isDeletion(row)) return row.rows.ownerOf(row.values);
    return row.isClaim === true ? this.#self.worker : owner;
  }

  /**
   * Throws `not-owner` for a forbidden write. `currentOwner` is undefined if the row has no owner or does not exist.
   */
  #assertAllowed(row: PendingRow, currentOwner: string | undefined, nextOwner: string | undefined): void {
    const { worker } = this.#self;
    if (currentOwner === worker) return; // The owner may do anything.
    // Another worker's row can only be claimed.
    if (currentOwner !== undefined && row.isClaim !== true) throw notOwner(row, currentOwner, "is");
    // Only the current owner may assign a row to another worker.
    if (nextOwner !== undefined && nextOwner !== worker) throw notOwner(row, nextOwner, "would be");
  }
}

function isDeletion(row: PendingRow): boolean {
  return row.state === undefined;
}

/** Returns the write with its mark: the given `cut` and, for a deletion, the last owner. An empty mark is omitted. */
function withMark(row: PendingRow, mark: Pick<OwnershipMark, "cut"> | undefined): PendingRow {
  const owner = isDeletion(row) ? row.ownerBefore : undefined;
  const lastWriteSeen = mark?.cut;
  if (owner === undefined && lastWriteSeen === undefined) return row;
  return { ...row, mark: { cut: lastWriteSeen, owner } };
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
