/**
 * Finds the rows that differ between a checkpoint and the running region, for `patina region undo`. To avoid
 * downloading whole tables, it compares the hash that each row stores of its key, timestamp and values:
 *
 * 1. Download the region's hashes from an agent, page by page.
 * 2. Find the hashes that only the checkpoint has. Their rows have since been deleted or updated.
 * 3. Find the hashes that only the region has. Their rows have since been inserted or updated.
 * 4. Look up the keys from steps 2 and 3 in the checkpoint.
 */
import type { PatinaClient } from "@patina/api/client";
import type { Bounds } from "@patina/backup";
import type { SqlValue } from "@patina/base";
import { keyEquals, keyOrder, quoteName, sqlError } from "@patina/database";
import type { Database } from "@patina/sqlite";
import type { WantedRow } from "../rewrite/compare.ts";
import { columnsOf, tableWithTimestamps } from "../rewrite/live-rows.ts";
import { type KeyRange, hashPages, keysWithHashes } from "../rewrite/row-hashes.ts";
import { boundsForRow } from "./row-bounds.ts";
import type { SelectedTable } from "./selection.ts";

/**
 * The SQL for a row's hash in the checkpoint. A row that was written directly to the SQLite file has no hash. The
 * checkpoint then uses 1 and the agent uses 0, so the row always counts as different.
 */
const CHECKPOINT_HASH = "coalesce(_patina_hash, 1)";

/**
 * Returns each differing row as it is in the restored checkpoint `db`. Each row carries `bounds`, the timestamps that
 * the undo must not revert. Consume the result before the next call, which reuses the temporary tables.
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
  // The table `_patina_now` has the region's hashes. Its columns are the hash and the number of the hash's page.
  // The table `_patina_differing` collects the keys from steps 2 and 3. An updated row's key appears twice.
  db.exec(`DROP TABLE IF EXISTS temp._patina_now; DROP TABLE IF EXISTS temp._patina_differing;
    CREATE TEMP TABLE _patina_now (_patina_has, _patina_page, PRIMARY KEY (_patina_has, _patina_page)) WITHOUT ROWID;
    CREATE TEMP TABLE _patina_differing (${key.join()})`);

  // Step 1. `ranges[page]` is the range of keys that the page covers.
  const ranges: KeyRange[] = [];
  const addHashes = db.prepare("INSERT OR IGNORE INTO _patina_now SELECT value, ? FROM json_each(?) ORDER BY value");
  for await (const { range, hashes } of hashPages(reader, table, where.present)) {
    const page = ranges.length;
    ranges.push(range);
    addHashes.run(page, hashes);
  }

  const addKey = db.prepare(`INSERT INTO _patina_differing VALUES (${key.map(() => "?").join()})`);
  addKeysOnlyInCheckpoint(db, selected);
  // Step 3. The pages contain no keys, so ask the agent for the keys of these rows.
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

/** Step 2: adds the keys of deleted and updated rows to `_patina_differing`. */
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

/**
 * Step 4: yields the checkpoint's row for each differing key. `values` is undefined if the checkpoint lacks the row.
 */
function* checkpointRows(db: Database, { table, pastTable }: SelectedTable, bounds: Bounds): Generator<WantedRow> {
  const keys = db.prepare<[], SqlValue[]>(`SELECT DISTINCT * FROM _patina_differing ORDER BY ${keyOrder(table.key)}`);
  const selectRow = db.prepare<SqlValue[], Record<string, SqlValue>>(
    `SELECT _patina_hlc, ${columnsOf(pastTable).map(quoteName).join()} FROM ${tableWithTimestamps(table)}
     WHERE ${keyEquals(table.key)}`,
  );
  selectRow.safeIntegers(true);
  for (const differingKey of keys.raw().safeIntegers(true).iterate()) {
    const values = selectRow.get(...differingKey);
    const timestamp = values?.["_patina_hlc"];
    yield { key: differingKey, values, bounds: boundsForRow(timestamp, bounds) };
  }
}
