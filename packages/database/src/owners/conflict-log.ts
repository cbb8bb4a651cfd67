/**
 * Records conflicts over row ownership, so that they can be reported to operators. There are two kinds. A fenced write
 * is a write of this member that lost because another worker had taken the row over. A contested row (`doubtful` in the
 * API and in SQL) is one that two workers claimed without knowing of each other, and it stays on record until it
 * changes its owner again or is deleted.
 *
 * Only the latest `recordsMax` records of each kind are kept, which is safe because they never decide which write wins.
 */
import type { DoubtfulRow, FencedWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { decodeKey } from "../rows/row-codec.js";
import { SharedStatement } from "../sqlite/shared-statement.js";

const FENCE = new SharedStatement(
  "INSERT OR IGNORE INTO _patina_fenced (tbl, key, origin, version, owner, epoch) VALUES (?, ?, ?, ?, ?, ?)",
);
const TRIM_FENCED = new SharedStatement(
  "DELETE FROM _patina_fenced WHERE seq <= (SELECT max(seq) FROM _patina_fenced) - ?",
);
const DOUBT = new SharedStatement(
  "INSERT OR REPLACE INTO _patina_doubtful (tbl, key, epoch, owner, other) VALUES (?, ?, ?, ?, ?)",
);
const TRIM_DOUBTFUL = new SharedStatement(
  "DELETE FROM _patina_doubtful WHERE seq <= (SELECT max(seq) FROM _patina_doubtful) - ?",
);
const READ_DOUBT = new SharedStatement(
  "SELECT tbl, key, epoch, owner, other FROM _patina_doubtful WHERE tbl = ? AND key = ?",
);
const END_DOUBT = new SharedStatement("DELETE FROM _patina_doubtful WHERE tbl = ? AND key = ?");

interface Stored {
  readonly tbl: string;
  readonly key: Buffer;
  readonly epoch: number;
  readonly owner: string | null;
}
type StoredDoubt = Stored & { readonly other: string | null };
type StoredFence = Stored & { readonly origin: string; readonly version: number };

export class ConflictLog {
  readonly #recordsMax: number;
  /** Contested rows are very rare. While this is false, writes skip the lookup for them. */
  #mayDoubt: boolean;

  constructor(db: Database, recordsMax: number) {
    this.#recordsMax = recordsMax;
    this.#mayDoubt = db.prepare("SELECT 1 FROM _patina_doubtful LIMIT 1").get() !== undefined;
  }

  /** Records a fenced write of this member. */
  recordFenced(db: Database, key: Uint8Array, { table, origin, version, owner, epoch }: FencedWrite): void {
    FENCE.on(db).run(table, key, origin, version, owner ?? null, epoch);
    TRIM_FENCED.on(db).run(this.#recordsMax);
  }

  /** Records a contested row. Returns false if the same two claims in the same epoch were already on record. */
  recordDoubtful(db: Database, key: Uint8Array, { table, epoch, owner, other }: DoubtfulRow): boolean {
    const known = READ_DOUBT.on(db).get(table, key) as StoredDoubt | undefined;
    const pair = [owner ?? null, other ?? null];
    const isNew = known?.epoch !== epoch || !pair.includes(known.owner) || !pair.includes(known.other);
    this.#mayDoubt = true;
    DOUBT.on(db).run(table, key, epoch, ...pair);
    if (isNew) TRIM_DOUBTFUL.on(db).run(this.#recordsMax);
    return isNew;
  }

  isDoubtful(db: Database, table: string, key: Uint8Array, epoch: number): boolean {
    if (!this.#mayDoubt) return false;
    return (READ_DOUBT.on(db).get(table, key) as StoredDoubt | undefined)?.epoch === epoch;
  }

  /** Removes the record of a contested row, after the row has changed its owner or has been deleted. */
  endDoubt(db: Database, table: string, key: Uint8Array): void {
    if (this.#mayDoubt) END_DOUBT.on(db).run(table, key);
  }

  doubtfulCount(db: Database): number {
    return this.#mayDoubt ? Number(db.prepare("SELECT count(*) FROM _patina_doubtful").pluck().get()) : 0;
  }

  /** Lists the contested rows, oldest first. */
  doubtful(db: Database): DoubtfulRow[] {
    const rows = db.prepare("SELECT tbl, key, epoch, owner, other FROM _patina_doubtful ORDER BY seq").all();
    return (rows as StoredDoubt[]).map(({ other, ...row }) => {
      return { kind: "doubtful", ...recordOf(row), other: other ?? undefined };
    });
  }

  /** Lists this member's fenced writes, oldest first. */
  fenced(db: Database): FencedWrite[] {
    const sql = "SELECT tbl, key, origin, version, owner, epoch FROM _patina_fenced ORDER BY seq";
    return (db.prepare(sql).all() as StoredFence[]).map(({ origin, version, ...row }) => {
      return { kind: "fenced", ...recordOf(row), origin, version, isOurs: true };
    });
  }
}

function recordOf({ tbl, key, epoch, owner }: Stored): Pick<FencedWrite, "table" | "key" | "epoch" | "owner"> {
  return { table: tbl, key: decodeKey(key, key.length), epoch, owner: owner ?? undefined };
}
