/**
 * Reads the rows of one digest bucket, so that they can be compared with a peer's rows and repaired. Each table's rows
 * are divided by key into 256 buckets, and the digest stores the sum of the row hashes in each. The maintenance thread
 * calls this after a check has found a bucket whose sum is wrong.
 */
import type { OriginId, Stamp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { addHash, bucketOf, BUCKETS, Digest, sumText } from "../log/digest.ts";
import { UnknownColumns } from "../rows/unknown-columns.ts";
import { tablesOf } from "../tables/hidden.ts";
import { readMeta } from "../tables/layout.ts";
import { rowHash } from "../rows/row-codec.ts";
import { encodeState } from "../rows/state-codec.ts";
import type { HashedClock } from "../rows/row-clock.ts";
import { eachRow } from "../rows/rows.ts";
import { parseSchema } from "../tables/schema.ts";

export interface BucketRow {
  readonly key: Uint8Array;
  /** Undefined for a row that was inserted directly into the SQLite file, bypassing Patina. */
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

/** Scans the whole table, so it must not run on the main thread. A missing table counts as empty. */
export function readBucket(db: Database, table: string, bucket: number): Bucket {
  return db.transaction(() => {
    const definition = tablesOf(db, parseSchema(readMeta(db, "schema") ?? "")).find(({ name }) => name === table);
    // Rows store their writer (origin) as a local index, but their hashes cover the writer's full id.
    const origins = new Map(db.prepare("SELECT idx, origin FROM _patina_origins").raw().all() as [number, string][]);
    const sums = new BigUint64Array(BUCKETS);
    const rows: BucketRow[] = [];
    const unknownColumns = new UnknownColumns(db);
    for (const row of definition === undefined ? [] : eachRow(db, definition, unknownColumns)) {
      if (definition === undefined || bucketOf(row.keyBytes) !== bucket) continue;
      const state = encodeState(definition, row.values, row.unknownColumns);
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

/** Used to hash a row without a timestamp. The digest never included such a row, so the bucket's sums will differ. */
const UNSTAMPED: Stamp = { epoch: 0, hlc: 0n, origin: "", version: 0 };
