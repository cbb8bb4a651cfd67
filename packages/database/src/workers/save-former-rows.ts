/**
 * Rescues a host's rows from its `former` database, which a restore is about to replace.
 *
 * When a region automatically removes a host, it deletes ("drops") the host's rows, and lists them in a drop record. A
 * host that is still alive normally saves each row as the deletion arrives, and rewrites it later. But a checkpoint may
 * contain a drop that the host never applied. The rows are then saved here instead, into the `restored` database.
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
        // The count of owner changes matters only for rows lost in another host's removal. Rows that are saved here
        // come back only if the drop record names this host.
        epoch: 0,
        // A row is rewritten only if it was dropped after its last write. The restore has reverted any write since the
        // drop, so move such a timestamp (`hlc`) to just before the drop.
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
