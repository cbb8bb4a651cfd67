/**
 * Saves copies of a host's rows from its `former` database, which a restore is about to replace.
 *
 * When a region automatically removes a host, it deletes ("drops") the host's rows, and lists them in a drop record. A
 * host that is still alive saves a copy of each row as the deletion arrives, and later writes the row back. If the
 * restored checkpoint already contains the drop, no deletion ever arrives. This file therefore saves the copies in the
 * `restored` database.
 */
import type { Hlc, SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { DatabaseContext } from "../engine.js";
import { keep } from "../rows/kept-rows.js";
import { encodeKey } from "../rows/row-codec.js";
import { encodeState } from "../rows/state-codec.js";
import type { TableRows } from "../rows/rows.js";
import { quoteName } from "../sql/tokens.js";
import { dropRecordsOfWorker, hashKey } from "./row-drop-records.js";

export function saveFormerRows(former: Database, restored: DatabaseContext, worker: string): void {
  const { engine, plain: restoredDb } = restored;
  const records = dropRecordsOfWorker(restoredDb, worker);
  if (records.length === 0) return;
  for (const rows of engine.rows.values()) {
    const { table } = rows;
    for (const [hlc, ...values] of readFormerRows(former, restoredDb, rows, worker)) {
      // `splice` takes the key columns out, which leaves only the row's other values.
      const key = encodeKey(values.splice(0, table.key.length));
      const record = records.findLast(({ hashes }) => hashes.has(hashKey(table.name, key)));
      if (record === undefined) continue;
      keep(restoredDb, {
        table: table.name,
        key,
        // A placeholder. The epoch (the count of owner changes) matters only if the drop record names another host. A
        // row from a replaced database never comes back in that case.
        epoch: 0,
        // A copy is written back only if it is older than the drop. But an isolated host may have written the row at
        // 11:00, unaware of the drop at 10:00. The restore has reverted that write, so date the copy just before 10:00.
        hlc: hlc < record.hlc ? hlc : record.hlc - 1n,
        origin: null, // Marks a row from a replaced database.
        state: encodeState(table, values),
      });
    }
  }
}

type FormerRow = [timestamp: Hlc, ...keyAndValues: SqlValue[]];

/** Reads a worker's rows of one table, with the restored table's columns. Missing columns get their defaults. */
function readFormerRows(former: Database, restored: Database, rows: TableRows, worker: string): FormerRow[] {
  const { table, workerColumn } = rows;
  const formerColumns = former.prepare("SELECT name FROM pragma_table_xinfo(?)").pluck().all(table.rowsTable);
  const isInFormer = (column: string): boolean => formerColumns.includes(column);
  if (workerColumn === undefined || ![workerColumn, ...table.key].every(isInFormer)) return [];
  const readDefaults = restored.prepare("SELECT name, dflt_value FROM pragma_table_xinfo(?)").raw();
  const defaults = new Map(readDefaults.all(table.rowsTable) as [column: string, sql: string | null][]);
  const columns = [...table.key, ...table.values.map(({ name }) => name)];
  const cells = columns.map((name) => (isInFormer(name) ? quoteName(name) : (defaults.get(name) ?? "NULL")));
  const from = `${quoteName(table.rowsTable)} WHERE ${quoteName(workerColumn)} = ?`;
  const query = former.prepare(`SELECT _patina_hlc, ${cells.join()} FROM ${from}`);
  return query.raw().safeIntegers(true).all(worker) as FormerRow[];
}
