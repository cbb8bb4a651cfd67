/**
 * SQL queries that count and list machines by worker, for the worker routes and findings. A user's schema can have
 * several machine tables, so each query covers all those that have a worker column.
 */
import { quoteName, type ReplicatedDatabase } from "@patina/database";
import { type Instance, instanceOf, STATE, withoutLongValues } from "../machines/instances.ts";
import { workerColumn } from "../machines/machines.ts";

interface WorkerTable {
  readonly table: string;
  readonly column: string;
}

function tablesIn(database: ReplicatedDatabase): WorkerTable[] {
  return database.apps.machineTables().flatMap((table) => {
    const column = workerColumn(database, table);
    return column === undefined ? [] : [{ table, column }];
  });
}

/** Counts the machines of each worker. */
export function machineCounts(database: ReplicatedDatabase): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { table, column } of tablesIn(database)) {
    const name = quoteName(column);
    const sql = `SELECT ${name}, count(*) FROM ${quoteName(table)} WHERE ${name} <> '' GROUP BY 1`;
    for (const [worker, count] of database.read(sql))
      counts.set(String(worker), (counts.get(String(worker)) ?? 0) + Number(count));
  }
  return counts;
}

/** Reads up to `limit` of a worker's machines, without their long values. In each table, started machines come first. */
export function machinesOn(
  database: ReplicatedDatabase,
  worker: string,
  limit: number,
): { readonly found: readonly { readonly app: string; readonly row: Instance }[]; readonly leftOut: number } {
  const found: { app: string; row: Instance }[] = [];
  let total = 0;
  for (const { table, column } of tablesIn(database)) {
    const columns = database.columns(table);
    const from = `FROM ${quoteName(table)} WHERE ${quoteName(column)} = ?`;
    const order = columns.includes(STATE) ? `ORDER BY ${STATE} IS NOT 'started'` : "";
    total += Number(database.read(`SELECT count(*) ${from}`, [worker])[0]?.[0]);
    // With a bare parameter as the limit, SQLite would recompile the statement on every run, hence the `+ 0`.
    for (const values of database.read(`SELECT ${withoutLongValues(columns)} ${from} ${order} LIMIT ? + 0`, [
      worker,
      BigInt(limit - found.length),
    ])) {
      const row = instanceOf(columns, values);
      found.push({ app: String(row[database.apps.appColumn(table) ?? "app"]), row });
    }
  }
  return { found, leftOut: total - found.length };
}

/**
 * Returns those of `workers` that have a machine. With `prefix`, a machine counts only if its id begins with that
 * prefix, and with none of the prefixes in `except`.
 */
export function workersHavingMachines(
  database: ReplicatedDatabase,
  workers: readonly string[],
  prefix?: string,
  except: readonly string[] = [],
): string[] {
  const found = tablesIn(database).flatMap(({ table, column }) => {
    if (workers.length === 0 || (prefix !== undefined && !database.columns(table).includes("id"))) return [];
    const name = quoteName(column);
    const prefixCondition =
      prefix === undefined ? "" : ` AND instr(id, ?) = 1${" AND instr(id, ?) <> 1".repeat(except.length)}`;
    const sql = `SELECT DISTINCT ${name} FROM ${quoteName(table)} WHERE ${name} IN (SELECT value FROM json_each(?))${prefixCondition}`;
    return database
      .read(sql, [JSON.stringify(workers), ...(prefix === undefined ? [] : [prefix, ...except])])
      .map(([it]) => String(it));
  });
  return [...new Set(found)];
}
