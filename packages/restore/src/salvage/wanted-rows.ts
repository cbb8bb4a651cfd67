/**
 * Prepares one table's rows for `patina salvage replay`, which writes back the rows that agents saved before a restore
 * replaced their data. They are read from the temporary table `rows`, which has each row's latest saved state as JSON.
 *
 * A saved row normally overwrites only writes that are no newer than itself. Machines (app instances) that move
 * between regions need two more rules. Both regions keep a JSON note about a move, with its state (`leaving`, `gone` or
 * `here`), the other region's name, and possibly a copy of the machine's row.
 *
 * 1. A machine that has since moved away is left out, or two regions would list it.
 * 2. A row that was recreated from the note's copy may be overwritten. Suppose that a machine arrives at 10:00, and is
 *    updated at 11:00. At 12:00, a restore loses its row, which is recreated from the copy. The row now looks newer
 *    than the saved row of 11:00, but has the values of 10:00.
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
  { name: thisRegion, reader }: LiveCluster,
  table: TableSchema,
): Promise<WantedTable> {
  const [noteById, noteTimeById] = await Promise.all([moveNotes(reader, table), moveTimes(reader, table)]);
  const recreationTimeById = recreationTimes(noteById, noteTimeById);
  const selectSavedAt = db.prepare<[string, string], number>("SELECT at FROM rows WHERE tbl = ? AND key = ?").pluck();
  // The first rule: whether a machine's note means that its saved row must be left out.
  const isLaterMove = (id: string, noteJson: string): boolean => {
    const { state, region, life: firstMoveMs = 0 } = JSON.parse(noteJson) as MoveNote;
    if (state === "gone") return true; // The machine has moved away.
    // If a machine has moved away and been deleted, its id can be released for reuse. The note then names this region
    // itself. A row that was saved before the first move belongs to that deleted machine.
    const isReleased = region === thisRegion;
    if (!isReleased) return false;
    const savedAtMs = selectSavedAt.get(table.name, JSON.stringify([id]));
    return savedAtMs !== undefined && firstMoveMs > savedAtMs;
  };
  // A replay may insert, update and delete rows, and hand a row over to another owner.
  return { table, rows: wantedRows(db, table, recreationTimeById), actions: ACTIONS, mayHandOver: true, isLaterMove };
}

/** For each machine whose row was recreated from its note, the latest time at which that can have happened. */
function recreationTimes(
  noteById: ReadonlyMap<string, string>,
  noteTimeById: ReadonlyMap<string, number>,
): Map<string, number> {
  const times = new Map<string, number>();
  for (const [id, text] of noteById) {
    const { copied: recreationBeganMs } = JSON.parse(text) as MoveNote;
    if (recreationBeganMs === undefined) continue;
    // The note is updated once more after the row is written, so the row cannot be newer than the note either.
    const noteUpdatedMs = noteTimeById.get(id) ?? 0;
    times.set(id, Math.min(noteUpdatedMs, recreationBeganMs + COPIED_WITHIN_MS));
  }
  return times;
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
    const overwriteUntilMs = Math.max(Date.parse(at), recreationTimeById.get(machineId) ?? 0);
    // `epoch` grows when the row changes owner. A later owner's writes are kept, whatever their timestamps.
    const bounds = { until: endOfMs(overwriteUntilMs), epoch };
    yield { key, values: deleted ? undefined : values, bounds };
  }
}
