/**
 * Prepares one table's rows for `patina salvage replay`, which writes back the rows that agents saved before a restore.
 * A saved row normally overwrites the live row unless the live row is newer. There are two exceptions for machines that
 * have moved between regions:
 *
 * - If the machine has moved away, its saved row is skipped. Otherwise, two regions would list the machine.
 * - If the machine has moved here and the restore lost its row, Patina has recreated the row from an old copy. That row
 *   has old values but a new timestamp, so the saved row overwrites it.
 */
import { toValues } from "@patina/api";
import { ACTIONS, endOfMs } from "@patina/backup";
import type { TableSchema, SalvagedRow } from "@patina/database";
import { type Database } from "@patina/sqlite";
import type { WantedTable, WantedRow } from "../rewrite/compare.ts";
import { moveNotes, moveTimes } from "../rewrite/internal-tables.ts";
import type { LiveCluster } from "../rewrite/live-cluster.ts";
import { hasMovedAway } from "./moved-away.ts";
import { recreationTimes } from "./recreation-times.ts";

/**
 * Returns the table's saved rows, and the rules for writing them. The rows come from the temporary table `rows` in
 * `db`, whose column `at` is the time of each row's last write.
 */
export async function wantedTable(
  db: Database,
  { name: thisRegion, reader }: LiveCluster,
  table: TableSchema,
): Promise<WantedTable> {
  // The region keeps a JSON note about each machine's move. These notes reveal both exceptions.
  const [noteById, noteTimeById] = await Promise.all([moveNotes(reader, table), moveTimes(reader, table)]);
  const recreationTimeById = recreationTimes(noteById, noteTimeById);
  const selectRowTime = db.prepare<[string, string], number>("SELECT at FROM rows WHERE tbl = ? AND key = ?").pluck();
  const savedRowTimeOf = (id: string): number | undefined => selectRowTime.get(table.name, JSON.stringify([id]));
  return {
    table,
    rows: wantedRows(db, table, recreationTimeById),
    actions: ACTIONS, // A replay may insert, update and delete rows.
    mayHandOver: true, // It may also change a row's owner.
    // Returns true to skip a saved row. The row's time tells the moved machine from a new machine that reuses its id.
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
    // Overwrite a live row that is dated up to the saved row's time, or up to its recreation if that was later.
    const machineId = String(key[0]);
    const recreatedAtMs = recreationTimeById.get(machineId) ?? 0;
    const overwriteUntilMs = Math.max(Date.parse(savedRowTime), recreatedAtMs);
    // `epoch` counts the row's changes of owner. A live row with a higher epoch is kept, whatever its timestamp.
    const overwriteLimits = { until: endOfMs(overwriteUntilMs), epoch };
    yield { key, values: deleted ? undefined : values, bounds: overwriteLimits };
  }
}
