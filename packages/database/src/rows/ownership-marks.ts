/**
 * A row can be owned by one worker, and taken over by another. If B takes a row after seeing A's write of 10:00, the
 * row gets a _mark_ that says "10:00", so A can tell that its write of 10:01 was lost. A deleted row's mark also names
 * its last owner. Marks are replicated with their rows, and this file stores them in the table `_patina_marks`.
 *
 * A mark is valid for one epoch, that is, until the row next changes its owner. It is not part of the row's hash,
 * because the same state of a row always has the same mark.
 */
import type { HandoverStamp, Hlc } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { SharedStatement } from "../sqlite/shared-statement.ts";

export interface OwnershipMark {
  /** The hand-over timestamp: that of the last state which the current owner had seen when it took the row. */
  readonly cut: HandoverStamp | undefined;
  /** Set for tombstones only, since a live row has an owner column. */
  readonly owner: string | undefined;
}

const READ = new SharedStatement(
  "SELECT owner, hlc, origin, version FROM _patina_marks WHERE tbl = ? AND key = ? AND epoch = ?",
);
const PUT = new SharedStatement("INSERT OR REPLACE INTO _patina_marks VALUES (?, ?, ?, ?, ?, ?, ?)");
const DROP = new SharedStatement("DELETE FROM _patina_marks WHERE tbl = ? AND key = ?");

interface Stored {
  readonly owner: string | null;
  readonly hlc: Hlc | null;
  readonly origin: string | null;
  readonly version: bigint | null;
}

export class OwnershipMarks {
  /** Tables that may have marks. Tables without owners have none, so their rows need no look-up. */
  readonly #tables: Set<string>;

  constructor(db: Database) {
    this.#tables = new Set(db.prepare("SELECT DISTINCT tbl FROM _patina_marks").pluck().all() as string[]);
  }

  /** The mark of the row's state in this epoch. */
  read(db: Database, table: string, key: Uint8Array, epoch: number): OwnershipMark | undefined {
    if (!this.#tables.has(table)) return undefined;
    const row = READ.on(db).safeIntegers(true).get(table, key, epoch) as Stored | undefined;
    if (row === undefined) return undefined;
    const { owner, hlc, origin, version } = row;
    const cut = hlc === null || origin === null ? undefined : { hlc, origin, version: Number(version) };
    return { cut, owner: owner ?? undefined };
  }

  /** Stores the mark of a row's new state. An empty mark is not stored, but removes the previous one. */
  put(db: Database, table: string, key: Uint8Array, epoch: number, { cut, owner }: OwnershipMark): void {
    if (cut === undefined && owner === undefined) {
      if (this.#tables.has(table)) DROP.on(db).run(table, key);
      return;
    }
    this.#tables.add(table);
    PUT.on(db).run(table, key, epoch, owner ?? null, cut?.hlc ?? null, cut?.origin ?? null, cut?.version ?? null);
  }
}

/** Deletes a row's mark. Call it when the row's tombstone is purged. */
export function deleteOwnershipMark(db: Database, table: string, key: Uint8Array): void {
  DROP.on(db).run(table, key);
}
