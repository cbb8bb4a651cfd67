/**
 * Prepares one table's rows for `patina salvage replay`, which writes back the rows that agents saved before a restore
 * replaced their data. They are read from the temporary table `rows`, which has each row's latest saved state as JSON.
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
  const recreationTimeById = recreationTimes(noteById, noteTimeById);
  const selectSavedAt = db.prepare<[string, string], number>("SELECT at FROM rows WHERE tbl = ? AND key = ?").pluck();
  const savedAtMsOf = (id: string): number | undefined => selectSavedAt.get(table.name, JSON.stringify([id]));
  return {
    table,
    rows: wantedRows(db, table, recreationTimeById),
    actions: ACTIONS, // A replay may insert, update and delete rows.
    mayHandOver: true, // It may also change a row's owner.
    // The saved row of a machine that has since moved away is left out, or two regions would list the machine.
    isLaterMove: (id, noteJson) => hasMovedAway(noteJson, thisRegion, () => savedAtMsOf(id)),
  };
}

function* wantedRows(
  db: Database,
  table: TableSchema,
  recreationTimeById: ReadonlyMap<string, number>,
): Generator<WantedRow> {
  for (const text of db.prepare<[string], string>("SELECT row FROM rows WHERE tbl = ?").pluck().iterate(table.name)) {
    const { values: json, deleted, at, epoch } = JSON.parse(text) as SalvagedRow;
    const values = toValues(json);
    const key = table.key.map((name) => values[name] ?? null);
    // A saved row normally overwrites only writes that are no newer than itself. There is one exception:
    //   10:00  A machine moves here, and the move's note keeps a copy of its row.
    //   11:00  The row is updated. This is the state that gets saved.
    //   12:00  A restore loses the row, which is recreated from the copy. It only looks newer, so it is overwritten.
    const machineId = String(key[0]);
    const recreatedAtMs = recreationTimeById.get(machineId) ?? 0;
    const overwriteUntilMs = Math.max(Date.parse(at), recreatedAtMs);
    // `epoch` grows when the row changes owner. A later owner's writes are kept, whatever their timestamps.
    const overwriteLimits = { until: endOfMs(overwriteUntilMs), epoch };
    yield { key, values: deleted ? undefined : values, bounds: overwriteLimits };
  }
}
