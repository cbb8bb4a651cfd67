/**
 * Finds the rows that differ between a checkpoint and the running region, for `patina region undo`, without downloading
 * whole tables. Each row stores a hash of its key, timestamp and values. The agent first sends only these hashes, in
 * large pages, and they are compared with the restored checkpoint (`db`). It then sends the keys of the few rows whose
 * hashes the checkpoint lacks.
 *
 * A deleted row's hash is only in the checkpoint, and a new row's hash is only in the region. An updated row has a
 * different hash on each side, so its key is found twice.
 */
import type { PatinaClient } from "@patina/api/client";
import type { Bounds } from "@patina/backup";
import type { SqlValue } from "@patina/base";
import { quoteName, sqlError } from "@patina/database";
import type { Database } from "@patina/sqlite";
import type { WantedRow } from "../rewrite/compare.js";
import { columnsOf, tableWithTimestamps } from "../rewrite/live-rows.js";
import { type KeyRange, hashPages, keysWithHashes } from "../rewrite/row-hashes.js";
import { boundsForRow } from "./row-bounds.js";
import type { SelectedTable } from "./selection.js";

/**
 * A row that was written directly to the SQLite file has no hash. It gets 1 here and 0 at the agent, so that it always
 * counts as different.
 */
const CHECKPOINT_HASH = "coalesce(_patina_hash, 1)";

/**
 * Returns the checkpoint's state of each selected row that differs. Consume the result before the next call, which
 * reuses the temporary tables. `bounds` says which writes the undo must keep, and is passed on with each row.
 */
export async function differingRows(
  reader: PatinaClient,
  db: Database,
  selected: SelectedTable,
  bounds: Bounds,
): Promise<Iterable<WantedRow>> {
  // `where` selects the rows to undo: `where.past` in the checkpoint, and `where.present` in the running region.
  const { table, where } = selected;
  const key = table.key.map(quoteName);
  // `_patina_now` holds each of the region's hashes (`_patina_has`) with its page, which is an index into `ranges`.
  // `_patina_differing` collects the keys of the rows that differ.
  db.exec(`DROP TABLE IF EXISTS temp._patina_now; DROP TABLE IF EXISTS temp._patina_differing;
    CREATE TEMP TABLE _patina_now (_patina_has, _patina_page, PRIMARY KEY (_patina_has, _patina_page)) WITHOUT ROWID;
    CREATE TEMP TABLE _patina_differing (${key.join()})`);

  // Download the region's hashes, and remember the range of keys that each page covers.
  const ranges: KeyRange[] = [];
  const addHashes = db.prepare("INSERT OR IGNORE INTO _patina_now SELECT value, ? FROM json_each(?) ORDER BY value");
  for await (const { range, hashes } of hashPages(reader, table, where.present)) {
    const page = ranges.length;
    ranges.push(range);
    addHashes.run(page, hashes);
  }

  const addKey = db.prepare(`INSERT INTO _patina_differing VALUES (${key.map(() => "?").join()})`);
  addKeysOnlyInCheckpoint(db, selected);
  // Only the agent knows the keys behind the hashes that the checkpoint lacks.
  for (const [page, hashes] of hashesOnlyInRegion(db, selected)) {
    const keys = await keysWithHashes(reader, table, ranges[page] ?? {}, hashes);
    db.transaction(() => keys.forEach((values) => addKey.run(...values)))();
  }
  return checkpointRows(db, selected, bounds);
}

/** The SQL clauses that select the checkpoint's rows. */
function fromCheckpoint({ table, where }: SelectedTable): string {
  return `FROM ${tableWithTimestamps(table)} WHERE ${where.past}`;
}

/** Adds the keys of the rows that were deleted or updated since the checkpoint to `_patina_differing`. */
function addKeysOnlyInCheckpoint(db: Database, selected: SelectedTable): void {
  try {
    const past = fromCheckpoint(selected);
    db.exec(`INSERT INTO _patina_differing SELECT ${selected.table.key.map(quoteName).join()} ${past}
      AND NOT EXISTS (SELECT 1 FROM _patina_now WHERE _patina_has = ${CHECKPOINT_HASH})`);
  } catch (thrown) {
    throw sqlError(thrown); // The operator's condition may fail on a row.
  }
}

/** The hashes of the rows that were inserted or updated since the checkpoint, as one JSON array for each page. */
function hashesOnlyInRegion(db: Database, selected: SelectedTable): [page: number, hashes: string][] {
  try {
    const past = fromCheckpoint(selected);
    const lacking = `SELECT _patina_page, json_group_array(_patina_has) FROM _patina_now
      WHERE _patina_has NOT IN (SELECT ${CHECKPOINT_HASH} ${past}) GROUP BY 1`;
    return db.prepare<[], [number, string]>(lacking).raw().all();
  } catch (thrown) {
    throw sqlError(thrown); // The operator's condition may fail on a row.
  }
}

/** Yields the checkpoint's row for each differing key. `values` is undefined if the row did not exist then. */
function* checkpointRows(db: Database, { table, pastTable }: SelectedTable, bounds: Bounds): Generator<WantedRow> {
  const key = table.key.map(quoteName);
  const keys = db.prepare<[], SqlValue[]>(`SELECT DISTINCT * FROM _patina_differing ORDER BY ${key.join()}`);
  const selectRow = db.prepare<SqlValue[], Record<string, SqlValue>>(
    `SELECT _patina_hlc, ${columnsOf(pastTable).map(quoteName).join()} FROM ${tableWithTimestamps(table)}
     WHERE ${key.map((name) => `${name} = ?`).join(" AND ")}`,
  );
  selectRow.safeIntegers(true);
  for (const differingKey of keys.raw().safeIntegers(true).iterate()) {
    const values = selectRow.get(...differingKey);
    const timestamp = values?.["_patina_hlc"];
    yield { key: differingKey, values, bounds: boundsForRow(timestamp, bounds) };
  }
}
