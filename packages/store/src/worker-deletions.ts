/** Deletes the rows of a removed worker: those of every table with owners, and of every table of apps with a column for the worker. */
import { hlcFromMs, type RowWrite } from "@patina/base";
import { WORKER_COLUMN } from "@patina/endpoints";
import { quoteName } from "./sql/tokens.js";
import type { SqliteStore } from "./sqlite-store.js";
import { rowsTable } from "./tables/layout.js";

export interface WorkerRows {
  readonly worker: string;
  readonly rowsMax: number;
  /** Later rows belong to a new host of that name. */
  readonly writtenUntilMs?: number;
}

/** The writes claim each row, so the worker's late writes lose. */
export function workerDeletions(store: SqliteStore, { worker, rowsMax, writtenUntilMs }: WorkerRows): RowWrite[] {
  const writes: RowWrite[] = [];
  const owned = store.apps.ownedTables();
  const [older, stamps] =
    writtenUntilMs === undefined ? ["", []] : [" AND _patina_hlc < ?", [hlcFromMs(writtenUntilMs + 1)]];
  for (const table of new Set([...store.apps.tables(), ...owned])) {
    const [key, column] = [store.apps.key(table), store.apps.worker(table, WORKER_COLUMN)];
    if (column === undefined) continue;
    const from = `${quoteName(rowsTable(table))} WHERE ${quoteName(column)} = ?${older}`;
    const sql = `SELECT ${key.map(quoteName).join()} FROM ${from} LIMIT ?`;
    for (const cells of store.read(sql, [worker, ...stamps, BigInt(rowsMax - writes.length)])) {
      const values = Object.fromEntries(key.map((name, at) => [name, cells[at] ?? null]));
      writes.push({ table, values, deleted: true, ...(owned.includes(table) && { claim: true }) });
    }
  }
  return writes;
}
