/**
 * Checks the integrity of a database's rows, which is called a scrub. It hashes every row again, and compares the
 * results with the stored digest, which has one sum of hashes for each table and bucket (group of keys). A scrub finds
 * flipped bits, rows that someone changed directly in the SQLite file, and checkpoint images that differ from their
 * manifest.
 */
import type { Stamp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { UnknownRows } from "../rows/unknown-rows.ts";
import { addHash, BUCKETS, Digest, sumText } from "../log/digest.ts";
import { UnknownColumns } from "../rows/unknown-columns.ts";
import { tablesOf } from "../tables/hidden.ts";
import { readMeta, type Table } from "../tables/layout.ts";
import { rowHash } from "../rows/row-codec.ts";
import { encodeState } from "../rows/state-codec.ts";
import { eachRow } from "../rows/rows.ts";
import { quoteName } from "../sql/tokens.ts";
import { parseSchema } from "../tables/schema.ts";

/** A bucket whose rows add up to `found`, although the digest says `expected`. */
export interface ScrubFinding {
  readonly table: string;
  readonly bucket: number;
  readonly expected: string;
  readonly found: string;
}

/** Checks every bucket of every table in the file that `db` has open. Returns nothing if rows and digest agree. */
export function scrub(db: Database): ScrubFinding[] {
  return [...scrubTables(db)].flat();
}

/**
 * Like `scrub`, but yields after each table. Each table and its digest are read in a separate transaction, because
 * SQLite cannot reset the write-ahead log while a read transaction is open.
 */
export function* scrubTables(db: Database): Generator<ScrubFinding[], void, void> {
  const names = db.transaction(() => {
    const tables = tablesIn(db).map(({ name }) => name);
    return new Set([...tables, ...new UnknownRows(db).tables()]);
  })();
  for (const name of names) yield db.transaction(() => scrubTable(db, name))();
}

/**
 * Whether the hashes stored in the rows add up to the digest. This is much faster than a scrub. It detects missing
 * rows, but not changed values.
 */
export function storedHashesAddUp(db: Database, digest: Digest): boolean {
  const tables = tablesIn(db);
  return digest.tables().every(([name, expected]) => {
    const table = tables.find((it) => it.name === name);
    const tableSum = table === undefined ? 0n : sumHashes(db, "_patina_hash", quoteName(table.rowsTable));
    // The digest also covers the rows that the schema has no place for, which are kept in `_patina_aside`.
    return sumText(tableSum + sumHashes(db, "hash", "_patina_aside WHERE tbl = ?", name)) === expected;
  });
}

/** The high and low 32 bits are summed separately, because SQLite fails on a sum that overflows. */
function sumHashes(db: Database, column: string, from: string, ...params: string[]): bigint {
  const sql = `SELECT coalesce(sum(${column} >> 32), 0), coalesce(sum(${column} & 4294967295), 0) FROM ${from}`;
  const statement = db.prepare(sql).raw().safeIntegers(true);
  const [high, low] = statement.get(...params) as [bigint, bigint];
  return (high << 32n) + low;
}

function scrubTable(db: Database, name: string): ScrubFinding[] {
  const origins = new Map(db.prepare("SELECT idx, origin FROM _patina_origins").raw().all() as [number, string][]);
  const originOf = (index: number): string => origins.get(index) ?? "";
  // The table may have been dropped or created again since the names were read.
  const table = tablesIn(db).find((it) => it.name === name);
  const bucketSums =
    table === undefined ? new BigUint64Array(BUCKETS) : sumRows(db, table, new UnknownColumns(db), originOf);
  // Rows that the schema has no place for are stored separately, but count towards the same digest.
  for (const { key, row } of new UnknownRows(db).rows(db, name)) {
    addHash(bucketSums, key, rowHash(name, key, { ...row.clock, origin: originOf(row.clock.origin) }, row.state));
  }
  return differingBuckets(name, new Digest(db).buckets(name), Array.from(bucketSums, sumText));
}

function tablesIn(db: Database): Table[] {
  return tablesOf(db, parseSchema(readMeta(db, "schema") ?? ""));
}

function differingBuckets(table: string, expected: readonly string[], found: readonly string[]): ScrubFinding[] {
  return expected.flatMap((sum, bucket) => {
    const actual = found[bucket] ?? "";
    return sum === actual ? [] : [{ table, bucket, expected: sum, found: actual }];
  });
}

function sumRows(
  db: Database,
  table: Table,
  unknownColumns: UnknownColumns,
  originOf: (index: number) => string,
): BigUint64Array {
  const sums = new BigUint64Array(BUCKETS);
  for (const { keyBytes, values, clock, unknownColumns: unknownValues } of eachRow(db, table, unknownColumns)) {
    const stamp: Stamp | undefined = clock && { ...clock, origin: originOf(clock.origin) };
    // A row without a timestamp was inserted directly into the file. The digest lacks its hash, so the sums will
    // differ.
    const stampToHash = stamp ?? { epoch: 0, hlc: 0n, origin: "", version: 0 };
    addHash(sums, keyBytes, rowHash(table.name, keyBytes, stampToHash, encodeState(table, values, unknownValues)));
  }
  return sums;
}
