/**
 * Repairs damaged rows from a peer's copy, for `patina verify --scrub --repair`. It works on one bucket at a time,
 * which is a group of a table's rows with a common checksum in the digest. A row that was changed or deleted directly
 * in the SQLite file is restored, and a row that Patina never wrote is removed. The repair creates no new timestamps
 * and is not replicated, because the peers' rows are already correct.
 */
import type { ChangedRow } from "@patina/base";
import type { Bucket, BucketRow } from "./check/bucket.ts";
import type { DatabaseContext } from "./engine.ts";
import { tableUnknown } from "./write/object.ts";
import { rowId } from "./rows/row-codec.ts";
import type { TableRows } from "./rows/rows.ts";
import { type RepairContext, repairRow } from "./repair-row.ts";

export interface Repaired {
  readonly rows: readonly ChangedRow[];
  /** Damaged rows that the peer had no usable copy of. */
  readonly unresolved: number;
}

export class Repairs {
  readonly #context: DatabaseContext;
  readonly #onRepaired: (rows: Repaired["rows"]) => void;

  constructor(context: DatabaseContext, onRepaired: (rows: Repaired["rows"]) => void) {
    this.#onRepaired = onRepaired;
    this.#context = context;
  }

  /**
   * Repairs a bucket with a peer's rows, in one durable transaction. Both lists may be out of date, so each row is read
   * again. Throws `table-unknown`, `store-busy` and `store-failed`.
   */
  repair(table: string, localRows: readonly BucketRow[], peerRows: readonly BucketRow[]): Repaired {
    const { plain: db, origins, digest, guard, engine } = this.#context;
    const { rows, log, transactions } = engine;
    const tableRows = rows.get(table);
    if (tableRows === undefined) throw tableUnknown(table, rows);
    const parts = { db, origins, digest, log };
    const outcome = guard.write(() =>
      transactions.run("FULL", () => repairRows(parts, tableRows, localRows, peerRows)),
    );
    this.#onRepaired(outcome.rows);
    return outcome;
  }

  /**
   * Corrects a bucket's stored checksum from `expected` to `found`, which the caller has computed from the actual rows.
   * Returns false if the stored checksum has changed in the meantime.
   */
  correctBucketDigest(table: string, bucket: number, { expected, found }: Pick<Bucket, "expected" | "found">): boolean {
    const { digest, guard, engine } = this.#context;
    const replaceChecksum = (): boolean => digest.replaceSumIfUnchanged(table, bucket, expected, found);
    return guard.write(() => engine.transactions.run("FULL", replaceChecksum));
  }
}

function repairRows(
  parts: RepairContext,
  rows: TableRows,
  localRows: readonly BucketRow[],
  peerRows: readonly BucketRow[],
): Repaired {
  const idOf = (row: BucketRow): string => rowId(rows.table.name, row.key);
  const byId = (list: readonly BucketRow[]): Map<string, BucketRow> => new Map(list.map((row) => [idOf(row), row]));
  // A row is sound if its values still match the hash that Patina stored with them.
  const soundPeerRows = byId(peerRows.filter(({ isSound }) => isSound));
  const damagedLocalRows = localRows.filter(({ isSound }) => !isSound);
  // All of the peer's rows are checked too, since any of them may be missing here.
  const suspects = byId([...damagedLocalRows, ...peerRows]);

  const changed: ChangedRow[] = [];
  let unresolved = 0;
  for (const [id, { key }] of suspects) {
    const outcome = repairRow(parts, rows, key, soundPeerRows.get(id));
    if (outcome === "unresolved") unresolved++;
    else if (outcome !== "nothing-to-do") changed.push(outcome);
  }
  return { rows: changed, unresolved };
}
