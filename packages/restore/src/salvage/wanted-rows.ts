/**
 * Before a restore replaces an agent's data, the agent saves its rows. `patina salvage replay` writes them back, except
 * where the live row is newer. This file prepares one table's saved rows for that. They come from the temporary table
 * `rows`, which has each row's latest saved state as JSON, and the timestamp of that state (`at`).
 */
import { toValues } from "@patina/api";
import { ACTIONS, endOfMs } from "@patina/backup";
import type { TableSchema, SalvagedRow } from "@patina/database";
import { type Database } from "@patina/sqlite";
import type { WantedTable, WantedRow } from "../rewrite/compare.js";
import { moveNotes, moveTimes } from "../rewrite/internal-tables.js";
import type { LiveCluster } from "../rewrite/live-cluster.js";
import { hasMovedAway } from "./moved-away.js";
import { recreationTimes } from "./recreation-times.js";

/** Returns the rows as they should be after the replay, and the rules for writing them. */
export async function wantedTable(
  db: Database,
  { name: thisRegion, reader }: LiveCluster,
  table: TableSchema,
): Promise<WantedTable> {
  // A region keeps a JSON note about each machine (app instance) that has moved to or from another region.
  const [noteById, noteTimeById] = await Promise.all([moveNotes(reader, table), moveTimes(reader, table)]);
  // If a restore loses the row of a machine that has moved here, the row is recreated from an old copy. The notes tell
  // when that happened.
  const recreationTimeById = recreationTimes(noteById, noteTimeById);
  const selectRowTime = db.prepare<[string, string], number>("SELECT at FROM rows WHERE tbl = ? AND key = ?").pluck();
  const savedRowTimeOf = (id: string): number | undefined => selectRowTime.get(table.name, JSON.stringify([id]));
  return {
    table,
    rows: wantedRows(db, table, recreationTimeById),
    actions: ACTIONS, // A replay may insert, update and delete rows.
    mayHandOver: true, // It may also change a row's owner.
    // If this returns true, the saved row is skipped: its machine has since moved away, and two regions would list it.
    // The row's timestamp tells that machine from a new one that has reused its id.
    isLaterMove: (id, noteJson) => hasMovedAway(noteJson, thisRegion, () => savedRowTimeOf(id)),
  };
}

function* wantedRows(
  db: Database,
  table: TableSchema,
  recreationTimeById: ReadonlyMap<string, number>,
): Generator<WantedRow> {
  for (const text of db.prepare<[string], string>("SELECT row FROM rows WHERE tbl = ?").pluck().iterate(table.name)) {
    const { values: json, deleted, at: savedRowTime, epoch } = JSON.parse(text) as SalvagedRow;
    const values = toValues(json);
    const key = table.key.map((name) => values[name] ?? null);
    // A saved row from 11:00 may overwrite a live row from up to 11:00. But a live row that was recreated at 12:00 from
    // an old copy only looks newer, so the limit then rises to 12:00.
    const machineId = String(key[0]);
    const recreatedAtMs = recreationTimeById.get(machineId) ?? 0;
    const overwriteUntilMs = Math.max(Date.parse(savedRowTime), recreatedAtMs);
    // `epoch` grows when the row changes owner. A later owner's writes are kept, whatever their timestamps.
    const overwriteLimits = { until: endOfMs(overwriteUntilMs), epoch };
    yield { key, values: deleted ? undefined : values, bounds: overwriteLimits };
  }
}
