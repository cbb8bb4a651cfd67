/** The rows that name a worker, in every table that has a column for it. */
import type { RowWrite } from "@patina/base";
import { quoteName, type SqliteStore } from "@patina/store";
import { workerColumn } from "../machines/machines.js";

interface WorkerTable {
  readonly table: string;
  readonly column: string;
}

function tablesIn(store: SqliteStore, tables: readonly string[]): WorkerTable[] {
  return [...new Set(tables)].flatMap((table) => {
    const column = workerColumn(store, table);
    return column === undefined ? [] : [{ table, column }];
  });
}

/** By worker, how many machines it has. */
export function machineCounts(store: SqliteStore): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { table, column } of tablesIn(store, store.apps.tables())) {
    const name = quoteName(column);
    const sql = `SELECT ${name}, count(*) FROM ${quoteName(table)} WHERE ${name} <> '' GROUP BY 1`;
    for (const [worker, count] of store.read(sql))
      counts.set(String(worker), (counts.get(String(worker)) ?? 0) + Number(count));
  }
  return counts;
}

/** Those of the workers that have a machine. With `prefix`, only machines whose ids begin with it count. */
export function withMachines(store: SqliteStore, workers: readonly string[], prefix?: string): string[] {
  const found = tablesIn(store, store.apps.tables()).flatMap(({ table, column }) => {
    if (workers.length === 0 || (prefix !== undefined && !store.columns(table).includes("id"))) return [];
    const [name, ofPrefix] = [quoteName(column), prefix === undefined ? "" : " AND instr(id, ?) = 1"];
    const sql = `SELECT DISTINCT ${name} FROM ${quoteName(table)} WHERE ${name} IN (SELECT value FROM json_each(?))${ofPrefix}`;
    return store
      .read(sql, [JSON.stringify(workers), ...(prefix === undefined ? [] : [prefix])])
      .map(([it]) => String(it));
  });
  return [...new Set(found)];
}

/** The writes that delete up to `rowsMax` of a worker's rows. They claim each row, so the worker's late writes lose. */
export function deletionsOf(store: SqliteStore, worker: string, rowsMax: number): RowWrite[] {
  const writes: RowWrite[] = [];
  const owned = store.apps.ownedTables();
  for (const { table, column } of tablesIn(store, [...store.apps.tables(), ...owned])) {
    const key = store.apps.key(table);
    const sql = `SELECT ${key.map(quoteName).join()} FROM ${quoteName(table)} WHERE ${quoteName(column)} = ? LIMIT ${rowsMax - writes.length}`;
    for (const cells of store.read(sql, [worker])) {
      const values = Object.fromEntries(key.map((name, at) => [name, cells[at] ?? null]));
      writes.push({ table, values, deleted: true, ...(owned.includes(table) && { claim: true }) });
    }
  }
  return writes;
}
