/**
 * Queries about machines that the region's routes share. `machinesOf` returns a page of an app's rows, together with
 * the reasons not to use some of them (such as a dead or drained worker), and notes about machines that have moved
 * between regions. The other functions relate machines to their workers.
 */
import { type Moves, WORKER_COLUMN } from "@patina/endpoints";
import { quoteName, type ReplicatedDatabase } from "@patina/database";
import { movesOf } from "../moves/notes.ts";
import type { Unavailability, MachineAvailability } from "./machine-availability.ts";
import { type InstancePage, listInstances } from "./instances.ts";

export interface Machines extends InstancePage, Unavailability {
  readonly moves?: Moves;
}

/** Reads the app's machines from every table of machines, started ones first. */
export function machinesOf(
  database: ReplicatedDatabase,
  availability: Pick<MachineAvailability, "reasonsToAvoid">,
  app: string,
  { limit, after }: { readonly limit: number; readonly after?: string | undefined },
): Machines {
  const page = listInstances(database, app, limit, after);
  const moves = movesOf(database, app);
  return {
    ...page,
    ...availability.reasonsToAvoid(page.machines, workerColumns(database)),
    ...(Object.keys(moves).length === 0 ? {} : { moves }),
  };
}

/** Lists the apps that have machines on any of these workers. */
export function appsOn(database: ReplicatedDatabase, workers: readonly string[]): string[] {
  const placeholders = workers.map(() => "?").join(", ");
  const apps = database.apps.machineTables().flatMap((table) => {
    const worker = workerColumn(database, table);
    if (worker === undefined) return [];
    const app = quoteName(database.apps.appColumn(table) ?? "app");
    const sql = `SELECT DISTINCT ${app} FROM ${quoteName(table)} WHERE ${quoteName(worker)} IN (${placeholders})`;
    return database.read(sql, workers).map(([name]) => String(name));
  });
  return [...new Set(apps)];
}

/** The names of the columns that hold a machine's worker, across all machine tables. */
export function workerColumns(database: ReplicatedDatabase): string[] {
  return [...new Set(database.apps.machineTables().flatMap((table) => workerColumn(database, table) ?? []))];
}

export function workerColumn({ apps }: Pick<ReplicatedDatabase, "apps">, table: string): string | undefined {
  return apps.workerColumn(table, WORKER_COLUMN);
}
