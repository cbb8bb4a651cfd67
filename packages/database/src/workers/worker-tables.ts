/**
 * Searches the users' tables for rows that belong to workers, for example to delete a removed worker's machines. A
 * table's `workerColumn` is the column that names each row's worker. Tables without such a column are skipped.
 */
import type { Hlc, RowWrite, SqlValue } from "@patina/base";
import type { DatabaseContext } from "../engine.ts";
import { encodeKey } from "../rows/row-codec.ts";
import { quoteName } from "../sql/tokens.ts";
import type { Table } from "../tables/layout.ts";

export interface FoundRow {
  readonly table: string;
  /** The primary key by column name, in key order. */
  readonly key: RowWrite["values"];
  readonly keyValues: readonly SqlValue[];
  /** The timestamp of the row's last write. */
  readonly hlc: Hlc;
  /** The number that stands for the agent which made that write. */
  readonly origin: number;
}

export function findRowsOfWorker(context: DatabaseContext, worker: string): FoundRow[] {
  return [...context.engine.tables.values()].flatMap((table) => findInTable(context, table, worker));
}

function findInTable({ engine, plain: db, guard }: DatabaseContext, table: Table, worker: string): FoundRow[] {
  const workerColumn = engine.rows.get(table.name)?.workerColumn;
  if (workerColumn === undefined) return [];
  const { key: columns, rowsTable } = table;
  // Rows without a hash were inserted directly into the file, and have no known writer.
  const sql = `SELECT _patina_hlc, _patina_origin, ${columns.map(quoteName).join()} FROM ${quoteName(rowsTable)}
        WHERE ${quoteName(workerColumn)} = ? AND _patina_hash IS NOT NULL`;
  const rows = guard.read(() => db.prepare(sql).raw().safeIntegers(true).all(worker)) as [Hlc, bigint, ...SqlValue[]][];
  return rows.map(([hlc, origin, ...keyValues]) => {
    const key = Object.fromEntries(columns.map((name, at) => [name, keyValues[at] ?? null]));
    return { table: table.name, key, keyValues, hlc, origin: Number(origin) };
  });
}

/** Whether a row with the single-column primary key `id` was written or deleted after `time` in any such table. */
export function hasRowChangedAfter({ engine, guard }: DatabaseContext, id: string, time: Hlc): boolean {
  const keyBytes = encodeKey([id]);
  return [...engine.rows.values()].some((rows) => {
    if (rows.table.key.length !== 1 || rows.workerColumn === undefined) return false;
    const lastChange = guard.read(() => rows.read([id], keyBytes)?.clock ?? rows.tombstone(keyBytes));
    return lastChange !== undefined && lastChange.hlc > time;
  });
}
