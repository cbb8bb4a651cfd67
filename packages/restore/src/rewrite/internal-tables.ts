/**
 * `patina region undo` and `patina salvage replay` write old rows back to a running region, but must leave some
 * machines (app instances) alone. This file reads the two internal tables that identify those machines:
 *
 * - `_patina_moves` has a JSON note for each machine that moved between regions. Writing its old row back could list
 *   the machine in two regions.
 * - `_patina_registrars` lists the `patina register` processes, which keep their machines' rows up to date themselves.
 */
import { type PatinaClient } from "@patina/api/client";
import { rowsTable, type TableSchema } from "@patina/database";
import { select } from "./exact-query.ts";

const MOVES = rowsTable("_patina_moves");
const REGISTRARS = rowsTable("_patina_registrars");

/** The notes about a table's machines that moved between regions, by id. */
export async function moveNotes(client: PatinaClient, table: TableSchema): Promise<Map<string, string>> {
  const rows = await select(client, ["id", "note"], `${MOVES} WHERE tbl = ?`, [table.name]);
  return new Map(rows as [string, string][]);
}

/** When each machine's move note was written, in Unix milliseconds. */
export async function moveTimes(client: PatinaClient, table: TableSchema): Promise<Map<string, number>> {
  const rows = await select(client, ["id", "at"], `${MOVES} WHERE tbl = ?`, [table.name]);
  return new Map(rows.map(([id, at]) => [String(id), Number(at)]));
}

/** When a machine last moved from or to this region, in Unix ms; 0 if none ever did. */
export async function lastMoveMs(client: PatinaClient): Promise<number> {
  const [row] = await select(client, ["at"], `${MOVES} ORDER BY at DESC LIMIT 1`, []);
  return Number(row?.[0] ?? 0);
}

/** The registrars whose leases have not expired. */
export async function runningRegistrars(client: PatinaClient): Promise<[worker: string, source: string][]> {
  return (await select(client, ["worker", "source"], `${REGISTRARS} WHERE lapsed = 0`, [])) as [string, string][];
}
