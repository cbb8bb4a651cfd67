/**
 * Keeps a running host's machines from being lost in a restore. For example:
 *
 * 1. iad-2 is cut off for days. The region deletes ("drops") its rows, and lists their keys in a drop record.
 * 2. The region is restored from a backup that was taken after the drop.
 * 3. iad-2 reconnects, and replaces its `former` database, which still has the rows, with the `restored` one.
 *
 * In step 3, this file saves a copy of each dropped row in the restored database. iad-2 later writes the copies back.
 */
import type { Hlc, SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { DatabaseContext } from "../engine.ts";
import { keepRowCopy } from "../rows/kept-rows.ts";
import { encodeKey } from "../rows/row-codec.ts";
import { encodeState } from "../rows/state-codec.ts";
import type { TableRows } from "../rows/rows.ts";
import { quoteName } from "../sql/tokens.ts";
import { dropRecordsOfWorker, hashKey } from "./row-drop-records.ts";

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
      keepRowCopy(restoredDb, {
        table: table.name,
        key,
        epoch: 0, // The count of the row's owner changes, which has no effect on copies from a replaced database.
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
