/**
 * Prepares one table's rows for `patina salvage replay`, which writes back the rows that agents saved before a restore
 * replaced their data. They are read from the temporary table `rows`, which has each row's latest saved state as JSON.
 *
 * Machines (app instances) that have moved between regions need extra care. A region keeps a JSON note about each one.
 */
import { toValues } from "@patina/api";
import { ACTIONS, endOfMs } from "@patina/backup";
import type { TableSchema, SalvagedRow } from "@patina/database";
import type { MoveNote } from "@patina/endpoints";
import { type Database } from "@patina/sqlite";
import type { WantedTable, WantedRow } from "../rewrite/compare.js";
import { moveNotes, moveTimes } from "../rewrite/internal-tables.js";
import type { LiveCluster } from "../rewrite/live-cluster.js";
import { recreationTimes } from "./recreation-times.js";

export async function wantedTable(
  db: Database,
  { name: thisRegion, reader }: LiveCluster,
  table: TableSchema,
): Promise<WantedTable> {
  const [noteById, noteTimeById] = await Promise.all([moveNotes(reader, table), moveTimes(reader, table)]);
  const recreationTimeById = recreationTimes(noteById, noteTimeById);
  const selectSavedAt = db.prepare<[string, string], number>("SELECT at FROM rows WHERE tbl = ? AND key = ?").pluck();
  const savedAtMsOf = (id: string): number | undefined => selectSavedAt.get(table.name, JSON.stringify([id]));
  return {
    table,
    rows: wantedRows(db, table, recreationTimeById),
    actions: ACTIONS, // A replay may insert, update and delete rows.
    mayHandOver: true, // It may also change a row's owner.
    isLaterMove: (id, noteJson) => hasMovedAway(JSON.parse(noteJson) as MoveNote, thisRegion, () => savedAtMsOf(id)),
  };
}

/** The saved row of a machine that has since moved away is left out, or two regions would list the machine. */
function hasMovedAway(note: MoveNote, thisRegion: string, readSavedAtMs: () => number | undefined): boolean {
  const { state, region, life: firstMoveMs = 0 } = note;
  if (state === "gone") return true;
  // A note normally names the move's other region. If it names this one, the machine has moved away and been deleted,
  // and its id was released for a new machine.
  const isIdReleased = region === thisRegion;
  if (!isIdReleased) return false;
  // A row that was saved before the move belongs to the old machine.
  const savedAtMs = readSavedAtMs();
  return savedAtMs !== undefined && savedAtMs < firstMoveMs;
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
    const machineId = String(key[0]);
    // A saved row overwrites only writes that are no newer than itself, with one exception. Suppose that a machine
    // moves here at 10:00, and is updated at 11:00. At 12:00, a restore loses its row, which is recreated from a copy
    // made during the move. That row only looks newer than the saved row of 11:00, so it is overwritten too.
    const overwriteUntilMs = Math.max(Date.parse(at), recreationTimeById.get(machineId) ?? 0);
    // `epoch` grows when the row changes owner. A later owner's writes are kept, whatever their timestamps.
    const bounds = { until: endOfMs(overwriteUntilMs), epoch };
    yield { key, values: deleted ? undefined : values, bounds };
  }
}
