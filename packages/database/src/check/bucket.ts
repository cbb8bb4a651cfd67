/** Reads one bucket of a table row by row, for comparison and repair after its digest turned out to be wrong. */
import type { OriginId, Stamp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { addHash, bucketOf, BUCKETS, Digest, sumText } from "../log/digest.js";
import { UnknownColumns } from "../rows/unknown-columns.js";
import { tablesOf } from "../tables/hidden.js";
import { readMeta } from "../tables/layout.js";
import { encodeState, rowHash } from "../rows/row-codec.js";
import { eachRow, type HashedClock } from "../rows/rows.js";
import { parseSchema } from "../tables/schema.js";

export interface BucketRow {
  readonly key: Uint8Array;
  /** Undefined for a row that was never written through the engine. */
  readonly stamp: Stamp | undefined;
  readonly state: Uint8Array;
  /** Whether the row still matches its hash. */
  readonly isSound: boolean;
}

export interface Bucket {
  readonly rows: readonly BucketRow[];
  /** The sum in the digest, and the sum of the actual rows. They are equal unless something is damaged. */
  readonly expected: string;
  readonly found: string;
}

/** Reads the whole table, so call it in another thread than the one that gossips. A missing table has no rows. */
export function readBucket(db: Database, table: string, bucket: number): Bucket {
  return db.transaction(() => {
    const found = tablesOf(db, parseSchema(readMeta(db, "schema") ?? "")).find(({ name }) => name === table);
    const origins = new Map(db.prepare("SELECT idx, origin FROM _patina_origins").raw().all() as [number, string][]);
    const sums = new BigUint64Array(BUCKETS);
    const rows: BucketRow[] = [];
    const unknownColumns = new UnknownColumns(db);
    for (const row of found === undefined ? [] : eachRow(db, found, unknownColumns)) {
      if (found === undefined || bucketOf(row.keyBytes) !== bucket) continue;
      const state = encodeState(found, row.values, row.unknownColumns);
      const stamp = row.clock && stampOf(row.clock, origins.get(row.clock.origin) ?? "");
      const hash = rowHash(table, row.keyBytes, stamp ?? UNSTAMPED, state);
      addHash(sums, row.keyBytes, hash);
      rows.push({ key: row.keyBytes, stamp, state, isSound: hash === row.clock?.hash });
    }
    const expected = new Digest(db).buckets(table)[bucket] ?? "";
    return { rows, expected, found: sumText(sums[bucket] ?? 0n) };
  })();
}

function stampOf({ epoch, hlc, version }: HashedClock, origin: OriginId): Stamp {
  return { epoch, hlc, origin, version };
}

/** As in a scrub: its hash was never counted. */
const UNSTAMPED: Stamp = { epoch: 0, hlc: 0n, origin: "", version: 0 };
