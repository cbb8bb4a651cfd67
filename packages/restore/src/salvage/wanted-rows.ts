/**
 * Prepares one table's rows for `patina salvage replay`, which writes back the rows that agents saved before a restore
 * replaced their data. They are read from the temporary table `rows`, which has each row's latest saved state as JSON.
 *
 * A saved row normally overwrites only writes that are no newer than itself. Machines that move between regions need
 * two more rules, which use the note that a region keeps about each move:
 *
 * - A machine that has since moved away is left out, or two regions would list it.
 * - A restore can recreate a moved machine's row from a copy in its note. That write is recent, but has older values
 *   than the saved row, so the replay may overwrite it.
 */
import { toValues } from "@patina/api";
import { ACTIONS, endOfMs } from "@patina/backup";
import type { TableSchema, SalvagedRow } from "@patina/database";
import type { MoveNote } from "@patina/endpoints";
import { type Database } from "@patina/sqlite";
import type { WantedTable, WantedRow } from "../rewrite/compare.js";
import { moveNotes, moveTimes } from "../rewrite/internal-tables.js";
import type { LiveCluster } from "../rewrite/live-cluster.js";

/** A note's `copied` says when its row was recreated from the copy. The row's write follows within this time. */
const COPIED_WITHIN_MS = 30_000;

export async function wantedTable(
  db: Database,
  { name, reader }: LiveCluster,
  table: TableSchema,
): Promise<WantedTable> {
  const [noteById, noteTimeById] = await Promise.all([moveNotes(reader, table), moveTimes(reader, table)]);
  const recreatedByMs = recreationTimes(noteById, noteTimeById);
  const selectSavedAt = db.prepare<[string, string], number>("SELECT at FROM rows WHERE tbl = ? AND key = ?").pluck();
  // The first rule: whether a machine's note means that its saved row must be left out.
  const isLaterMove = (id: string, noteJson: string): boolean => {
    const { state, region, life: firstMoveMs = 0 } = JSON.parse(noteJson) as MoveNote;
    if (state === "gone") return true; // The machine has moved away.
    // If a machine has moved away and been deleted, its id can be released for reuse. The note then names this region
    // itself. A row that was saved before the first move belongs to that deleted machine.
    const isReleased = region === name;
    if (!isReleased) return false;
    const savedAtMs = selectSavedAt.get(table.name, JSON.stringify([id]));
    return savedAtMs !== undefined && firstMoveMs > savedAtMs;
  };
  // A replay may insert, update and delete rows, and hand a row over to another owner.
  return { table, rows: wantedRows(db, table, recreatedByMs), actions: ACTIONS, mayHandOver: true, isLaterMove };
}

/** For each machine whose row was recreated from its note, the latest time at which that can have happened. */
function recreationTimes(
  noteById: ReadonlyMap<string, string>,
  noteTimeById: ReadonlyMap<string, number>,
): Map<string, number> {
  const times = new Map<string, number>();
  for (const [id, text] of noteById) {
    const { copied } = JSON.parse(text) as MoveNote;
    if (copied === undefined) continue;
    // The note's own time is a second bound, because the row is recreated before the note records the end of the move.
    times.set(id, Math.min(noteTimeById.get(id) ?? 0, copied + COPIED_WITHIN_MS));
  }
  return times;
}

function* wantedRows(
  db: Database,
  table: TableSchema,
  recreatedByMs: ReadonlyMap<string, number>,
): Generator<WantedRow> {
  for (const text of db.prepare<[string], string>("SELECT row FROM rows WHERE tbl = ?").pluck().iterate(table.name)) {
    const { values: json, deleted, at, epoch } = JSON.parse(text) as SalvagedRow;
    const values = toValues(json);
    const key = table.key.map((name) => values[name] ?? null);
    const machineId = String(key[0]);
    const overwriteUntilMs = Math.max(Date.parse(at), recreatedByMs.get(machineId) ?? 0);
    const bounds = { until: endOfMs(overwriteUntilMs), epoch };
    yield { key, values: deleted ? undefined : values, bounds };
  }
}
