/**
 * Makes a client's deletion count even if an automatic removal has already dropped the row. The row's host would
 * otherwise write it back on its return. A tombstone would not do, because the host may return long after it is purged.
 * The deletion therefore leaves a permanent record, as the drop did.
 */
import { type Hlc, matchesApp, type RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { ORDER_RECORDS } from "../records/cluster-records.ts";
import type { LateDeletion } from "../records/detail-codecs.ts";
import { ORDERS } from "../tables/orders.ts";
import { type DropRecord, dropRecordsSince, hashKey } from "./row-drop-records.ts";

const { lateDeletion: LATE_DELETION } = ORDER_RECORDS;

export type LateDeletionRecord = LateDeletion & { readonly hlc: Hlc };

/** A row that a write has tried to delete, but that does not exist. */
export interface MissingRow {
  readonly table: string;
  readonly key: Uint8Array;
}

export function lateDeletionsSince(db: Database, since: Hlc): LateDeletionRecord[] {
  const sql = `SELECT _patina_hlc, detail FROM ${ORDERS.rows} WHERE ${LATE_DELETION.key.sql} AND _patina_hlc >= ?`;
  const rows = db.prepare<[Hlc], [Hlc, string]>(sql).raw().safeIntegers(true).all(since);
  return rows.map(([hlc, detail]) => ({ hlc, hashes: [], ...LATE_DELETION.details.decode(detail) }));
}

/** Whether a client that may write the row's app has deleted the row after this drop. */
export function isDeletedAfter(
  drop: DropRecord,
  row: MissingRow,
  app: string | undefined,
  records: readonly LateDeletionRecord[],
): boolean {
  const hash = hashKey(row.table, row.key);
  return records.some(
    (it) => it.hlc > drop.hlc && it.hashes.includes(hash) && (it.apps === undefined || matchesApp(it.apps, app)),
  );
}

/**
 * Returns the record for those of the missing rows that were dropped, unless an earlier deletion already covers them.
 * `write` must be unique, like the name of the transaction.
 */
export function buildLateDeletion(
  db: Database,
  missing: readonly MissingRow[],
  apps: readonly string[] | undefined,
  write: string,
): RowWrite[] {
  const drops = missing.length === 0 ? [] : dropRecordsSince(db, 0n);
  if (drops.length === 0) return [];
  const covering = lateDeletionsSince(db, 0n)
    .filter((it) => it.apps === undefined || it.apps.join() === apps?.join())
    .map(({ hlc, hashes }) => ({ hlc, hashes: new Set(hashes) }));
  const hashes = missing
    .map(({ table, key }) => hashKey(table, key))
    .filter((hash) => {
      const drop = drops.findLast((it) => it.hashes.has(hash));
      return drop !== undefined && !covering.some((it) => it.hlc > drop.hlc && it.hashes.has(hash));
    });
  if (hashes.length === 0) return [];
  const detail = LATE_DELETION.details.encode({ hashes, apps });
  return [{ table: ORDERS.table, values: { worker: "", kind: LATE_DELETION.key.of(write), active: 0n, detail } }];
}
