/**
 * If a host stays away for days after its automatic removal, the region deletes ("drops") the host's rows. The deleting
 * transaction writes a drop record, with a short hash of each row's key. This file reads these records. They outlive
 * the tombstones, so a host that returns can always tell a dropped row from one that a user has deleted.
 */
import type { Hlc, SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { ORDER_RECORDS } from "../records/cluster-records.ts";
import { DROP_HASH_CHARS } from "../records/detail-codecs.ts";
import { hashOf, rowId } from "../rows/row-codec.ts";
import { ORDERS } from "../tables/orders.ts";

export interface DropRecord {
  /** The timestamp of the drop. */
  readonly hlc: Hlc;
  /** The node ids of the hosts whose rows were dropped. */
  readonly nodes: readonly string[];
  readonly hashes: ReadonlySet<string>;
}

// The records are stored in the table of orders (administrative state).
const SELECT_RECORDS = `SELECT _patina_hlc, detail FROM ${ORDERS.rows} WHERE ${ORDER_RECORDS.drop.key.sql}`;

export function dropRecordsOfWorker(db: Database, worker: string): DropRecord[] {
  return selectRecords(db, "worker = ?", worker);
}

/** Includes `since` itself, because a deletion can win against a write with the same timestamp. */
export function dropRecordsSince(db: Database, since: Hlc): DropRecord[] {
  return selectRecords(db, "_patina_hlc >= ?", since);
}

/** Reads the drop records that match an SQL condition, oldest first. */
function selectRecords(db: Database, condition: string, value: SqlValue): DropRecord[] {
  const statement = db.prepare(`${SELECT_RECORDS} AND ${condition} ORDER BY _patina_hlc`);
  const rows = statement.raw().safeIntegers(true).all(value) as [Hlc, string][];
  return rows.map(([hlc, detail]) => {
    const { nodes = [], hashes } = ORDER_RECORDS.drop.details.decode(detail) ?? {};
    return { hlc, nodes, hashes: new Set(hashes) };
  });
}

/** Returns the hash by which a drop record lists a row. */
export function hashKey(table: string, key: Uint8Array): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(hashOf(Buffer.from(rowId(table, key))));
  return bytes.toString("base64").slice(0, DROP_HASH_CHARS);
}
