/**
 * Repairs the damage that releases up to 0.7.0 did to a table when two of its keys were equal to SQLite, but not byte
 * for byte. It runs when such a release was the last to open the file, and takes three steps for each suspect table:
 *
 * 1. Make each row match its hash again (`rehash.ts`).
 * 2. Keep only the newest state of each key (`duplicates.ts`).
 * 3. Sum the digest's buckets again.
 *
 * The repair creates no versions. If replicas still differ afterwards, their digests do too, and they merge each other.
 */
import type { Database } from "@patina/sqlite";
import { addHash, BUCKETS, Digest, sumText } from "../log/digest.ts";
import { Origins } from "../log/origins.ts";
import { wasMigratedByEarlierRelease } from "../migration/migrate.ts";
import { eachRow, TableRows, type UnknownData } from "../rows/rows.ts";
import { totalChanges } from "../sqlite/transactions.ts";
import { discardDuplicates } from "./duplicates.ts";
import { rehashRows } from "./rehash.ts";
import { recordRepair, type RepairScope } from "./repair-record.ts";
import { suspectTables } from "./suspect-tables.ts";

/** Call it before the file is migrated, because a migration moves rows under their keys' stored spellings. */
export function repairKeys(db: Database, unknownData: UnknownData): void {
  if (!wasMigratedByEarlierRelease(db)) return;
  const repair = db.transaction(() => {
    const changesBefore = totalChanges(db);
    const origins = new Origins(db);
    const digest = new Digest(db);
    for (const [name, table] of suspectTables(db)) {
      const scope = { db, name, rows: table && new TableRows(db, table, unknownData), unknownData, origins };
      rehashRows(scope);
      discardDuplicates(scope);
      sumBuckets(scope, digest);
    }
    digest.flush(db);
    if (totalChanges(db) > changesBefore) recordRepair(db);
  });
  repair.immediate();
}

function sumBuckets({ db, name, rows, unknownData }: RepairScope, digest: Digest): void {
  const sums = new BigUint64Array(BUCKETS);
  for (const { keyBytes, clock } of rows === undefined ? [] : eachRow(db, rows.table, unknownData.columns))
    addHash(sums, keyBytes, clock?.hash ?? 0n);
  for (const { key, row } of unknownData.rows.rows(db, name)) addHash(sums, key, row.clock.hash);
  for (const [bucket, stored] of digest.buckets(name).entries()) {
    const found = sumText(sums[bucket] ?? 0n);
    if (found !== stored) digest.replaceSumIfUnchanged(name, bucket, stored, found);
  }
}
