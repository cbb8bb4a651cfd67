/**
 * Records conflicts over row ownership, so that they can be reported to operators. A row may be written only by the
 * worker that owns it, and its `epoch` counts its changes of owner. There are two kinds of conflict:
 *
 * - A _fenced_ write is a write of this member that lost because another worker had taken the row over.
 * - A _contested_ row (`doubtful` in the API and in SQL) was claimed by two workers that did not know of each other. It
 *   stays on record until it changes its owner again or is deleted.
 *
 * Only the latest `recordsMax` records of each kind are kept, which is safe because they never decide which write wins.
 */
import type { ContestedRow, FencedWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { decodeKey } from "../rows/row-codec.ts";
import { SharedStatement } from "../sqlite/shared-statement.ts";

const INSERT_FENCED = new SharedStatement(
  "INSERT OR IGNORE INTO _patina_fenced (tbl, key, origin, version, owner, epoch) VALUES (?, ?, ?, ?, ?, ?)",
);
const TRIM_FENCED = new SharedStatement(
  "DELETE FROM _patina_fenced WHERE seq <= (SELECT max(seq) FROM _patina_fenced) - ?",
);
const DELETE_FENCED = new SharedStatement("DELETE FROM _patina_fenced WHERE tbl = ? AND key = ? AND epoch = ?");
const INSERT_CONTESTED = new SharedStatement(
  "INSERT OR REPLACE INTO _patina_doubtful (tbl, key, epoch, owner, other) VALUES (?, ?, ?, ?, ?)",
);
const TRIM_CONTESTED = new SharedStatement(
  "DELETE FROM _patina_doubtful WHERE seq <= (SELECT max(seq) FROM _patina_doubtful) - ?",
);
const READ_CONTESTED = new SharedStatement(
  "SELECT tbl, key, epoch, owner, other FROM _patina_doubtful WHERE tbl = ? AND key = ?",
);
const DELETE_CONTESTED = new SharedStatement("DELETE FROM _patina_doubtful WHERE tbl = ? AND key = ?");

interface Stored {
  readonly tbl: string;
  readonly key: Buffer;
  readonly epoch: number;
  readonly owner: string | null;
}
type StoredContestedRow = Stored & { readonly other: string | null };
type StoredFencedWrite = Stored & { readonly origin: string; readonly version: number };

export class ConflictLog {
  readonly #recordsMax: number;
  /** Contested rows are very rare. While this is false, writes skip the lookup for them. */
  #mayHaveContestedRows: boolean;

  constructor(db: Database, recordsMax: number) {
    this.#recordsMax = recordsMax;
    this.#mayHaveContestedRows = db.prepare("SELECT 1 FROM _patina_doubtful LIMIT 1").get() !== undefined;
  }

  /** Records a fenced write of this member. */
  recordFenced(db: Database, key: Uint8Array, { table, origin, version, owner, epoch }: FencedWrite): void {
    INSERT_FENCED.on(db).run(table, key, origin, version, owner ?? null, epoch);
    TRIM_FENCED.on(db).run(this.#recordsMax);
  }

  clearFenced(db: Database, table: string, key: Uint8Array, epoch: number): void {
    DELETE_FENCED.on(db).run(table, key, epoch);
  }

  /** Records a contested row. Returns false if the same two claims in the same epoch were already on record. */
  recordContested(db: Database, key: Uint8Array, { table, epoch, owner, other }: ContestedRow): boolean {
    const existingRecord = READ_CONTESTED.on(db).get(table, key) as StoredContestedRow | undefined;
    const claimants = [owner ?? null, other ?? null];
    const isSameEpoch = existingRecord !== undefined && existingRecord.epoch === epoch;
    const isNew = !isSameEpoch || !hasClaimants(existingRecord, claimants);
    this.#mayHaveContestedRows = true;
    INSERT_CONTESTED.on(db).run(table, key, epoch, ...claimants);
    if (isNew) TRIM_CONTESTED.on(db).run(this.#recordsMax);
    return isNew;
  }

  isContested(db: Database, table: string, key: Uint8Array, epoch: number): boolean {
    if (!this.#mayHaveContestedRows) return false;
    return (READ_CONTESTED.on(db).get(table, key) as StoredContestedRow | undefined)?.epoch === epoch;
  }

  /** Removes the record of a contested row, after the row has changed its owner or has been deleted. */
  clearContested(db: Database, table: string, key: Uint8Array): void {
    if (this.#mayHaveContestedRows) DELETE_CONTESTED.on(db).run(table, key);
  }

  contestedCount(db: Database): number {
    return this.#mayHaveContestedRows ? Number(db.prepare("SELECT count(*) FROM _patina_doubtful").pluck().get()) : 0;
  }

  /** Lists the contested rows, oldest first. */
  contestedRows(db: Database): ContestedRow[] {
    const rows = db.prepare("SELECT tbl, key, epoch, owner, other FROM _patina_doubtful ORDER BY seq").all();
    return (rows as StoredContestedRow[]).map(({ other, ...row }) => {
      return { kind: "doubtful", ...recordOf(row), other: other ?? undefined };
    });
  }

  /** Lists this member's fenced writes, oldest first. */
  fencedWrites(db: Database): FencedWrite[] {
    const sql = "SELECT tbl, key, origin, version, owner, epoch FROM _patina_fenced ORDER BY seq";
    return (db.prepare(sql).all() as StoredFencedWrite[]).map(({ origin, version, ...row }) => {
      return { kind: "fenced", ...recordOf(row), origin, version, isOurs: true };
    });
  }
}

/** The order of the two claimants does not matter. */
function hasClaimants({ owner, other }: StoredContestedRow, claimants: readonly (string | null)[]): boolean {
  return claimants.includes(owner) && claimants.includes(other);
}

function recordOf({ tbl, key, epoch, owner }: Stored): Pick<FencedWrite, "table" | "key" | "epoch" | "owner"> {
  return { table: tbl, key: decodeKey(key, key.length), epoch, owner: owner ?? undefined };
}
