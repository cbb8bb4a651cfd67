/**
 * Before a restore replaces an agent's data, the agent saves its rows. `patina salvage replay` writes them back, except
 * where the live row is newer. This file prepares one table's saved rows for that, with special care for machines (app
 * instances) that have moved between regions.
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

/**
 * Returns the rows as they should be after the replay, and the rules for writing them. `db` has a temporary table,
 * `rows`, with each saved row as JSON and the time of its last write (`at`).
 */
export async function wantedTable(
  db: Database,
  { name: thisRegion, reader }: LiveCluster,
  table: TableSchema,
): Promise<WantedTable> {
  // The region keeps a JSON note about each machine's move. Read the notes, and when each was last updated.
  const [noteById, noteTimeById] = await Promise.all([moveNotes(reader, table), moveTimes(reader, table)]);
  // If the restore lost a machine that had moved here, its row is recreated with old values but a new timestamp.
  const recreationTimeById = recreationTimes(noteById, noteTimeById);
  const selectRowTime = db.prepare<[string, string], number>("SELECT at FROM rows WHERE tbl = ? AND key = ?").pluck();
  const savedRowTimeOf = (id: string): number | undefined => selectRowTime.get(table.name, JSON.stringify([id]));
  return {
    table,
    rows: wantedRows(db, table, recreationTimeById),
    actions: ACTIONS, // A replay may insert, update and delete rows.
    mayHandOver: true, // It may also change a row's owner.
    // Skip the saved row of a machine that has since moved away, or two regions would list it. The row's time is
    // needed because a row from after the move may belong to a new machine with the same id.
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
    // The saved row may overwrite a live row that is no newer than itself, or a recreated one, which only looks newer.
    const machineId = String(key[0]);
    const recreatedAtMs = recreationTimeById.get(machineId) ?? 0;
    const overwriteUntilMs = Math.max(Date.parse(savedRowTime), recreatedAtMs);
    // `epoch` grows when the row changes owner. A later owner's writes are kept, whatever their timestamps.
    const overwriteLimits = { until: endOfMs(overwriteUntilMs), epoch };
    yield { key, values: deleted ? undefined : values, bounds: overwriteLimits };
  }
}
