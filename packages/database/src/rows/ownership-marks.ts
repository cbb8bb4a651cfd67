/**
 * Ownership marks: what a row's state carries beside its values. That is the cut of its epoch (see `owners/resolve.ts`) and, for
 * a deleted row, the last owner. A mark lasts as long as its epoch and is sent with every state. The row's hash leaves
 * it out, since a state always has the same mark.
 */
import type { Cut, Hlc } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { SharedStatement } from "../sqlite/shared-statement.js";

export interface OwnershipMark {
  readonly cut: Cut | undefined;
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

  /** Stores the mark of a row's new state. */
  put(db: Database, table: string, key: Uint8Array, epoch: number, { cut, owner }: OwnershipMark): void {
    if (cut === undefined && owner === undefined) {
      if (this.#tables.has(table)) DROP.on(db).run(table, key);
      return;
    }
    this.#tables.add(table);
    PUT.on(db).run(table, key, epoch, owner ?? null, cut?.hlc ?? null, cut?.origin ?? null, cut?.version ?? null);
  }
}

/** Call it when the row's tombstone is forgotten. */
export function dropMark(db: Database, table: string, key: Uint8Array): void {
  DROP.on(db).run(table, key);
}
