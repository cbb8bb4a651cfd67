/**
 * A restore replaces the current database with a checkpoint (a backup), and so brings back the rows that were deleted
 * since. Those deletions are saved, so that an operator can repeat them. Most are known from their tombstones,
 * but old tombstones are purged. This file finds the deletions that have left no such record.
 *
 * It compares the two databases. If the restored database has a row, and the current database once applied the version
 * (transaction) that wrote it but now has neither the row nor a tombstone, then the row was deleted.
 */
import { hlcToMs, holds, type SqlValue, valueToJson } from "@patina/base";
import { type Database } from "@patina/sqlite";
import { Origins } from "../log/origins.ts";
import { encodeKey } from "../rows/row-codec.ts";
import { readTombstone } from "../rows/tombstones.ts";
import { Quarantine } from "../log/quarantine.ts";
import { readLatestPurgedTimestamp } from "../log/purge-history.ts";
import { quoteName } from "../sql/tokens.ts";
import { RESERVED_PREFIX } from "../sql/reserved.ts";
import type { Table } from "../tables/layout.ts";
import { extractorOf } from "./read-only-extractor.ts";
import { type OnUnreadable, readUntilError, type SalvagedRow } from "./salvaged-row.ts";
import { keyEquals, keyOrder, keyRange } from "../rows/key-sql.ts";
import { sideSpelling } from "../rows/side-spellings.ts";

/** An agent may be using the restored database, whose log cannot be reset while a query reads it. */
const ROWS_PER_QUERY = 2000;

/** `db` is the current database. `restored` is the path of the database that replaces it. */
export function* purgedDeletions(db: Database, restored: string, onUnreadable: OnUnreadable): Generator<SalvagedRow> {
  const origins = new Origins(db);
  // The horizon is the timestamp of the latest purged tombstone, or 0 if none was ever purged.
  const horizon = readLatestPurgedTimestamp(db);
  if (horizon === 0n) return;
  const { tables } = extractorOf(db, origins);
  const quarantine = new Quarantine(db, origins);
  // The time of each deletion was purged with its tombstone, so the latest possible time is reported.
  const at = new Date(hlcToMs(horizon)).toISOString();
  db.prepare("ATTACH ? AS restored").run(restored);
  const findAsideRow = db.prepare("SELECT 1 FROM main._patina_aside WHERE tbl = ? AND key = ?");

  for (const table of tables.values()) {
    if (!isComparable(db, table)) continue;
    const { name } = table;
    const candidates = readUntilError(() => rowsOnlyInRestored(db, table, horizon), onUnreadable);
    for (const [storedOrigin, storedVersion, epoch, ...key] of candidates) {
      const origin = String(storedOrigin);
      const version = Number(storedVersion);
      const keyBytes = sideSpelling(db, name, table, key)?.keyBytes ?? encodeKey(key);
      // The row's absence proves nothing if its version never arrived, or could not be applied (is quarantined).
      const wasAppliedHere = holds(origins.holding(origin), version) && !quarantine.versions(origin).has(version);
      if (!wasAppliedHere) continue;
      // Nothing was purged if the tombstone is still there, or if the row was set aside for not fitting the schema.
      if (readTombstone(db, name, keyBytes) !== undefined || findAsideRow.get(name, keyBytes) !== undefined) continue;
      const values = Object.fromEntries(table.key.map((column, i) => [column, valueToJson(key[i] ?? null)]));
      // `forgotten` marks a deletion whose tombstone was purged, so that `at` is only an upper bound.
      yield { table: name, values, deleted: true, origin, version, at, epoch: Number(epoch), forgotten: true };
    }
  }
}

/** Whether this is a user's table whose key columns also exist in the restored database. */
function isComparable(db: Database, { name, rowsTable, key, isHidden }: Table): boolean {
  const restoredColumns = db.prepare("SELECT name FROM pragma_table_info(?, 'restored')").pluck().all(rowsTable);
  if (isHidden || name.startsWith(RESERVED_PREFIX)) return false;
  return key.every((column) => restoredColumns.includes(column));
}

/**
 * Returns the writer (origin), version, number of owner changes (epoch) and key of each row that only the restored
 * database has. Rows written after `horizon` are left out, because no deletion that late has been purged.
 */
function* rowsOnlyInRestored(db: Database, table: Table, horizon: bigint): Generator<SqlValue[]> {
  const rows = quoteName(table.rowsTable);
  const oldColumn = (name: string): string => `old.${quoteName(name)}`;
  const isSameKey = keyEquals(table.key, { alias: "now", valueFor: oldColumn });
  const order = keyOrder(table.key, "old");
  // In this query, `old` is the row as of the checkpoint, and `now` is the row in the database that was replaced.
  const pageSql = (range: string): string =>
    `SELECT old._patina_hlc <= ? AND NOT EXISTS (SELECT 1 FROM main.${rows} AS now WHERE ${isSameKey}),
        (SELECT origin FROM restored._patina_origins WHERE idx = old._patina_origin),
        old._patina_version, old._patina_epoch, ${table.key.map(oldColumn).join()}
        FROM restored.${rows} AS old WHERE ${range} ORDER BY ${order} LIMIT ${ROWS_PER_QUERY}`;
  let lastKey: SqlValue[] = [];
  for (let count = ROWS_PER_QUERY; count === ROWS_PER_QUERY;) {
    const range = lastKey.length === 0 ? "1" : keyRange(table.key, ">", { alias: "old" });
    const page = db.prepare(pageSql(range)).raw().safeIntegers(true);
    count = 0;
    for (const [isMissing, ...row] of page.iterate(horizon, ...lastKey) as Iterable<SqlValue[]>) {
      count++;
      lastKey = row.slice(-table.key.length);
      if (isMissing === 1n) yield row;
    }
  }
}
