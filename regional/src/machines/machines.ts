/**
 * Queries about machines that the region's routes share. `machinesOf` returns a page of an app's rows, together with
 * the reasons not to use some of them (such as a dead or drained worker), and notes about machines that have moved
 * between regions. The other functions relate machines to their workers.
 */
import { type Moves, WORKER_COLUMN } from "@patina/endpoints";
import { quoteName, type SqliteStore } from "@patina/database";
import { movesOf } from "../moves/notes.js";
import type { Vouched, Vouching } from "./vouching.js";
import { type InstancePage, listInstances } from "./instances.js";

export interface Machines extends InstancePage, Vouched {
  readonly moves?: Moves;
}

/** Reads the app's machines from every table of machines, started ones first. */
export function machinesOf(
  store: SqliteStore,
  vouching: Pick<Vouching, "about">,
  app: string,
  { limit, after }: { readonly limit: number; readonly after?: string | undefined },
): Machines {
  const page = listInstances(store, app, limit, after);
  const moves = movesOf(store, app);
  return {
    ...page,
    ...vouching.about(page.machines, workerColumns(store)),
    ...(Object.keys(moves).length === 0 ? {} : { moves }),
  };
}

/** Lists the apps that have machines on any of these workers. */
export function appsOn(store: SqliteStore, workers: readonly string[]): string[] {
  const marks = workers.map(() => "?").join(", ");
  const apps = store.apps.machineTables().flatMap((table) => {
    const worker = workerColumn(store, table);
    if (worker === undefined) return [];
    const app = quoteName(store.apps.column(table) ?? "app");
    const sql = `SELECT DISTINCT ${app} FROM ${quoteName(table)} WHERE ${quoteName(worker)} IN (${marks})`;
    return store.read(sql, workers).map(([name]) => String(name));
  });
  return [...new Set(apps)];
}

/** The names of the columns that hold a machine's worker, across all machine tables. */
export function workerColumns(store: SqliteStore): string[] {
  return [...new Set(store.apps.machineTables().flatMap((table) => workerColumn(store, table) ?? []))];
}

export function workerColumn({ apps }: Pick<SqliteStore, "apps">, table: string): string | undefined {
  return apps.worker(table, WORKER_COLUMN);
}
