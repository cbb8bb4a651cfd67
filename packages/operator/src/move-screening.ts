/**
 * Finds the few interrupted moves among many completed ones, for `patina move --settle`.
 *
 * To move a machine (an app instance) from iad to fra, fra creates its row, and iad then deletes the old row. Each
 * region records its progress in a "move note", such as "leaving for fra" or "here, from iad". A move is unfinished if
 * a step remains, for example because both regions still have the row.
 *
 * Notes outlast their moves, and a request for each noted machine would be slow. This file therefore reads the notes
 * and the rows in bulk with SQL, and asks the planner which machines still need a step.
 */
import type { PatinaClient } from "@patina/api/client";
import { hlcToMs } from "@patina/base";
import type { MoveNote } from "@patina/endpoints";
import { type MachineAt, planSettling } from "@patina/moves";
import {
  APP_COLUMN,
  callRegion,
  type MoveState,
  type MachineKey,
  MOVE_NOTES_TABLE,
  readMoveState,
  type RegionConnection,
} from "./move-regions.ts";

/** One machine's move note, with the app that it concerns and the time at which it was written. */
export interface NoteRead extends MachineKey {
  readonly noted: Pick<MoveState, "note" | "note_app" | "noted_at">;
}

const IDS_PER_QUERY = 1000;

export async function hasTable(region: RegionConnection, table: string): Promise<boolean> {
  const sql = "SELECT 1 FROM sqlite_schema WHERE name = ?";
  return (await callRegion(region, async (client) => client.query([sql, [table]]))).rows.length > 0;
}

/** Reads a region's move notes, except those for tables that have been dropped. */
export async function notesIn(region: RegionConnection): Promise<NoteRead[]> {
  const sql = `SELECT tbl, id, app, at, note FROM ${MOVE_NOTES_TABLE} WHERE tbl IN (SELECT name FROM sqlite_schema)`;
  const { rows } = await callRegion(region, async (client) => client.query(sql));
  return rows.map(([table, id, app, at, note]) => ({
    table: String(table),
    id: String(id),
    noted: { note: JSON.parse(String(note)) as MoveNote, note_app: String(app), noted_at: Number(at) },
  }));
}

/**
 * Returns the ids whose moves may be unfinished. `notes` is keyed by region, and `hasAllRegions` says whether every
 * region of the fleet was read.
 */
export async function unfinishedIn(
  regions: readonly RegionConnection[],
  notes: ReadonlyMap<string, readonly NoteRead[]>,
  { table, ids }: { readonly table: string; readonly ids: readonly string[] },
  hasAllRegions: boolean,
): Promise<string[]> {
  const statesByRegion = await Promise.all(
    regions.map(async (it) => statesIn(it, table, ids, notes.get(it.name) ?? [])),
  );
  // Each region's states are in the order of `ids`. `planSettling` returns undefined if nothing is left to do.
  const statesOf = (i: number): MachineAt[] => statesByRegion.flatMap((regionStates) => regionStates[i] ?? []);
  return ids.filter((_, i) => planSettling(statesOf(i), hasAllRegions) !== undefined);
}

/** Returns each machine's state in this region, in the order of `ids`. A machine may lack a row, a note or both. */
async function statesIn(
  region: RegionConnection,
  table: string,
  ids: readonly string[],
  notes: readonly NoteRead[],
): Promise<MachineAt[]> {
  // Ask about an arbitrary id, only to learn the region's time and which column of the table holds the app's name.
  const { region: name, now, app_column: appColumn } = await readMoveState(region, { table, id: ids[0] ?? "" });
  const rows = await callRegion(region, async (client) => rowsIn(client, table, ids));
  const notesById = new Map(notes.filter((it) => it.table === table).map((it) => [it.id, it.noted]));
  return ids.map((id) => {
    const stored = rows.get(id);
    const row = stored?.row ?? undefined;
    const noted = notesById.get(id);
    return {
      region: name,
      row,
      note: noted?.note ?? undefined,
      app: row === undefined ? undefined : appOf(row, appColumn),
      writtenMs: stored?.writtenMs,
      noteApp: noted?.note_app,
      notedMs: noted?.noted_at,
      nowMs: now,
    };
  });
}

/** Returns the row's app, "" if the row has no app, or undefined if the app cannot be determined. */
function appOf(row: NonNullable<MoveState["row"]>, reportedColumn: string | undefined): string | undefined {
  if (reportedColumn === undefined) {
    // The agent has not named the app column, so try the default column, and trust only a text value.
    const guess = row[APP_COLUMN];
    return typeof guess === "string" ? guess : undefined;
  }
  // The agent has named the app column, so a value such as NULL really means that the row has no app.
  const value = row[reportedColumn];
  return isTextOrNumber(value) ? String(value) : "";
}

function isTextOrNumber(value: unknown): value is string | number | bigint {
  return typeof value === "string" || typeof value === "number" || typeof value === "bigint";
}

type RowsRead = Map<string, { readonly row: MoveState["row"]; readonly writtenMs: number }>;

async function rowsIn(client: PatinaClient, table: string, ids: readonly string[]): Promise<RowsRead> {
  const rowsById: RowsRead = new Map();
  // Read the table in which Patina stores the rows internally, because it has each row's timestamp, `_patina_hlc`.
  const storageTable = `"_patina_rows_${table.replaceAll('"', '""')}"`;
  for (let from = 0; from < ids.length; from += IDS_PER_QUERY) {
    const page = ids.slice(from, from + IDS_PER_QUERY);
    const where = `id IN (${page.map(() => "?").join()})`;
    const sql = `SELECT CAST(id AS TEXT), CAST(_patina_hlc AS TEXT), * FROM ${storageTable} WHERE ${where}`;
    const { columns, rows } = await client.query([sql, page]);
    const [, , ...rowColumns] = columns;
    for (const [id, timestamp, ...values] of rows) {
      const row = Object.fromEntries(rowColumns.map((column, i) => [column, values[i]])) as MoveState["row"];
      rowsById.set(String(id), { row, writtenMs: hlcToMs(BigInt(String(timestamp))) });
    }
  }
  return rowsById;
}
