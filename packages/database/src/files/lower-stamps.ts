/**
 * Repairs a restored database that contains timestamps from the future. If a host with a wrong clock dates a row next
 * year, that row wins against every write until then, so a restore lowers such timestamps to the present.
 *
 * The repair edits the file directly, and is not replicated. The result may therefore only be used for a restore that
 * replaces the database of every member.
 */
import { type Hlc, must } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { Digest } from "../log/digest.ts";
import { Origins } from "../log/origins.ts";
import { rowHash } from "../rows/row-codec.ts";
import { encodeState } from "../rows/state-codec.ts";
import type { Clock } from "../rows/row-clock.ts";
import { UnknownRows } from "../rows/unknown-rows.ts";
import { RESERVED_PREFIX } from "../sql/reserved.ts";
import { quoteName } from "../sql/tokens.ts";
import { readMeta, writeMeta } from "../tables/layout.ts";
import { rowsFromFuture, tablesIn } from "./future-rows.ts";
import { keyEquals } from "../rows/key-sql.ts";

/** The internal tables with an `hlc` (timestamp) column, and the keys in `_patina_meta` that hold a timestamp. */
const STAMPED_TABLES = ["origins", "tombstones", "quarantine", "app_high", "aside", "marks"];
const STAMPED_META = ["floor", "horizon"];

/** Returns the replacement for a future timestamp. */
type Lowered = (hlc: Hlc) => Hlc;

interface TimestampColumn {
  readonly table: string;
  readonly column: string;
}

/**
 * Replaces the timestamps above `now` with `now + 1`, `now + 2` and so on. Their order is preserved, because it decides
 * whether a value predates a dropped column or a change of owner.
 */
export function lowerStamps(db: Database, now: Hlc): void {
  const timestampColumns: TimestampColumn[] = [
    ...STAMPED_TABLES.map((name) => ({ table: RESERVED_PREFIX + name, column: "hlc" })),
    ...tablesIn(db).map(({ rowsTable }) => ({ table: quoteName(rowsTable), column: "_patina_hlc" })),
  ];
  const metaEntries = STAMPED_META.map((key) => ({ key, hlc: BigInt(readMeta(db, key) ?? 0) }));
  const futureMetaEntries = metaEntries.filter(({ hlc }) => hlc > now);
  const futureTimestamps = new Set(timestampColumns.flatMap((column) => timestampsAfter(db, column, now)));
  for (const { hlc } of futureMetaEntries) futureTimestamps.add(hlc);

  const inOrder = [...futureTimestamps].sort((a, b) => Number(a - b));
  const replacements = new Map(inOrder.map((hlc, at) => [hlc, now + BigInt(at + 1)]));
  const lowered: Lowered = (hlc) => must(replacements.get(hlc), "a stamp from the future");
  db.function("lowered", { safeIntegers: true }, (hlc) => lowered(hlc as Hlc));
  db.transaction(() => {
    // Rehashing must come first, because it finds the rows by their future timestamps.
    rehash(db, now, lowered);
    for (const { table, column } of timestampColumns)
      db.prepare(`UPDATE ${table} SET ${column} = lowered(${column}) WHERE ${column} > ?`).run(now);
    for (const { key, hlc } of futureMetaEntries) writeMeta(db, key, String(lowered(hlc)));
  })();
}

function timestampsAfter(db: Database, { table, column }: TimestampColumn, now: Hlc): Hlc[] {
  const sql = `SELECT DISTINCT ${column} FROM ${table} WHERE ${column} > ?`;
  return db.prepare(sql).pluck().safeIntegers(true).all(now) as Hlc[];
}

/** A row's hash includes its timestamp, so this updates the hashes, and the digest, which adds them up. */
function rehash(db: Database, now: Hlc, lowered: Lowered): void {
  const origins = new Origins(db);
  const digest = new Digest(db);
  const unknownRows = new UnknownRows(db);
  // Replaces the row's old hash in the digest, and returns the new hash for the caller to store.
  const updateDigest = (table: string, key: Uint8Array, clock: Omit<Clock, "hash">, state: Uint8Array): bigint => {
    // A row stores its writer (origin) as a local number, but the hash covers the writer's full id.
    const oldStamp = { ...clock, origin: origins.originOf(clock.origin) };
    const newHash = rowHash(table, key, { ...oldStamp, hlc: lowered(oldStamp.hlc) }, state);
    const oldHash = rowHash(table, key, oldStamp, state);
    digest.add(table, key, newHash - oldHash);
    return newHash;
  };
  for (const table of tablesIn(db)) {
    const keyCondition = keyEquals(table.key);
    const update = db.prepare(`UPDATE ${quoteName(table.rowsTable)} SET _patina_hash = ? WHERE ${keyCondition}`);
    // Collect all updates first, because the connection cannot write while it iterates over rows.
    const updates: unknown[][] = [];
    for (const { key, keyBytes, clock, values, unknownColumns } of rowsFromFuture(db, table, now)) {
      const hash = updateDigest(table.name, keyBytes, clock, encodeState(table, values, unknownColumns));
      updates.push([hash, ...key]);
    }
    for (const params of updates) update.run(...params);
  }
  // Do the same for the rows of tables that the schema lacks, which are set aside in `_patina_aside`.
  const update = db.prepare("UPDATE _patina_aside SET hash = ? WHERE tbl = ? AND key = ?");
  for (const table of unknownRows.tables()) {
    for (const { key, row } of Array.from(unknownRows.rows(db, table)))
      if (row.clock.hlc > now) update.run(updateDigest(table, key, row.clock, row.state), table, key);
  }
  digest.flush(db);
}
