/**
 * Repairs a restored database that contains timestamps from the future, as written by a host with a wrong clock. Rows
 * with such timestamps would win against later writes, so a restore lowers the timestamps to the present. This changes
 * rows without creating versions that could be replicated, so the result may only be used to start a new generation of
 * the cluster.
 */
import { type Hlc, must, originNode, type RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { Digest } from "../log/digest.js";
import { Origins } from "../log/origins.js";
import { encodeState, rowHash } from "../rows/row-codec.js";
import { type Clock, eachRow } from "../rows/rows.js";
import { readTombstone } from "../rows/tombstones.js";
import { UnknownColumns } from "../rows/unknown-columns.js";
import { UnknownRows } from "../rows/unknown-rows.js";
import { RESERVED_PREFIX } from "../sql/reserved.js";
import { quoteName } from "../sql/tokens.js";
import { tablesOf } from "../tables/hidden.js";
import { readMeta, type Table, writeMeta } from "../tables/layout.js";
import { parseSchema } from "../tables/schema.js";

/** The internal tables with an `hlc` (timestamp) column, and the keys in `_patina_meta` that hold a timestamp. */
const STAMPED_TABLES = ["origins", "tombstones", "quarantine", "app_high", "aside", "marks"];
const STAMPED_META = ["floor", "horizon"];

type Lowered = (hlc: Hlc) => Hlc;

/**
 * Replaces the timestamps above `now` with `now + 1`, `now + 2` and so on. Their order is preserved, because it decides
 * whether a value predates a dropped column or a change of owner.
 */
export function lowerStamps(db: Database, now: Hlc): void {
  const timestampColumns = [
    ...STAMPED_TABLES.map((name) => [RESERVED_PREFIX + name, "hlc"] as const),
    ...tablesIn(db).map(({ rowsTable }) => [quoteName(rowsTable), "_patina_hlc"] as const),
  ];
  const futureMetaEntries = STAMPED_META.map((key) => [key, BigInt(readMeta(db, key) ?? 0)] as const).filter(
    ([, hlc]) => hlc > now,
  );
  const futureTimestamps = timestampColumns.flatMap(
    ([table, column]) =>
      db
        .prepare(`SELECT DISTINCT ${column} FROM ${table} WHERE ${column} > ?`)
        .pluck()
        .safeIntegers(true)
        .all(now) as Hlc[],
  );
  const inOrder = [...new Set([...futureTimestamps, ...futureMetaEntries.map(([, hlc]) => hlc)])].sort((a, b) =>
    Number(a - b),
  );
  const replacements = new Map(inOrder.map((hlc, at) => [hlc, now + BigInt(at + 1)]));
  const lowered: Lowered = (hlc) => must(replacements.get(hlc), "a stamp from the future");
  db.function("lowered", { safeIntegers: true }, (hlc) => lowered(hlc as Hlc));
  db.transaction(() => {
    // Rehashing must come first, because it finds the rows by their future timestamps.
    rehash(db, now, lowered);
    for (const [table, column] of timestampColumns)
      db.prepare(`UPDATE ${table} SET ${column} = lowered(${column}) WHERE ${column} > ?`).run(now);
    for (const [key, hlc] of futureMetaEntries) writeMeta(db, key, String(lowered(hlc)));
  })();
}

/** Updates the row hashes and the digest, because a row's hash includes its timestamp. */
function rehash(db: Database, now: Hlc, lowered: Lowered): void {
  const origins = new Origins(db);
  const digest = new Digest(db);
  const unknownRows = new UnknownRows(db);
  // Replaces the row's old hash in the digest, and returns the new hash for the caller to store.
  const replaceHash = (table: string, key: Uint8Array, clock: Omit<Clock, "hash">, state: Uint8Array): bigint => {
    const stamp = { ...clock, origin: origins.originOf(clock.origin) };
    const hash = rowHash(table, key, { ...stamp, hlc: lowered(stamp.hlc) }, state);
    digest.add(table, key, hash - rowHash(table, key, stamp, state));
    return hash;
  };
  for (const table of tablesIn(db)) {
    const keyCondition = table.key.map((name) => `${quoteName(name)} = ?`).join(" AND ");
    const update = db.prepare(`UPDATE ${quoteName(table.rowsTable)} SET _patina_hash = ? WHERE ${keyCondition}`);
    // Collect all updates first, because the connection cannot write while it iterates over rows.
    const hashes = Array.from(rowsFromFuture(db, table, now), ({ key, keyBytes, clock, values, unknownColumns }) => [
      replaceHash(table.name, keyBytes, clock, encodeState(table, values, unknownColumns)),
      ...key,
    ]);
    for (const params of hashes) update.run(...params);
  }
  // Do the same for the rows of tables that the schema lacks.
  const update = db.prepare("UPDATE _patina_aside SET hash = ? WHERE tbl = ? AND key = ?");
  for (const table of unknownRows.tables()) {
    for (const { key, row } of Array.from(unknownRows.rows(db, table)))
      if (row.clock.hlc > now) update.run(replaceHash(table, key, row.clock, row.state), table, key);
  }
  digest.flush(db);
}

/**
 * Finds the rows that are deleted in `sound`, a database without future timestamps, but that survive in `db` because of
 * a timestamp above `now`. Returns the writes that delete them again. A deletion from before the writer's last correct
 * timestamp is skipped, because the writer must have recreated the row after it.
 */
export function beatenDeletions(db: Database, sound: Database, now: Hlc): RowWrite[] {
  const origins = new Origins(db);
  const lastCorrectTimestamp = sound
    .prepare("SELECT max(hlc) FROM _patina_origins WHERE origin LIKE ? || '%'")
    .pluck()
    .safeIntegers(true);
  const deletions: RowWrite[] = [];
  for (const table of tablesIn(db).filter(({ name, isHidden }) => !isHidden && !name.startsWith(RESERVED_PREFIX))) {
    for (const { key, keyBytes, clock } of rowsFromFuture(db, table, now)) {
      const tombstone = readTombstone(sound, table.name, keyBytes);
      // Skip rows that were not deleted, or whose epochs differ: a change of owner decides regardless of the time.
      if (tombstone?.epoch !== clock.epoch) continue;
      const correctUntil = lastCorrectTimestamp.get(originNode(origins.originOf(clock.origin))) as Hlc | null;
      if (correctUntil === null || tombstone.hlc <= correctUntil) continue;
      const values = Object.fromEntries(table.key.map((name, at) => [name, key[at] ?? null]));
      deletions.push({ table: table.name, values, deleted: true, asOwner: true });
    }
  }
  return deletions;
}

function* rowsFromFuture(db: Database, table: Table, now: Hlc) {
  for (const { clock, ...row } of eachRow(db, table, new UnknownColumns(db)))
    if (clock !== undefined && clock.hlc > now) yield { ...row, clock };
}

function tablesIn(db: Database): Table[] {
  return tablesOf(db, parseSchema(readMeta(db, "schema") ?? ""));
}
