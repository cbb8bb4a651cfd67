/** Four system tables are cached in memory. This keeps the caches current after local and replicated writes. */
import type { ChangedRow } from "@patina/base";
import { type Members, MEMBERS_TABLE } from "./members.ts";
import { type MoveNotes, MOVES_TABLE } from "./moves.ts";
import { ORDERS, type WorkerOrders } from "./orders.ts";
import { type Workers, WORKERS_TABLE_NAME } from "./workers.ts";

interface SystemCaches {
  readonly members: Members;
  readonly workers: Workers;
  /** Administrative state, such as drains and removals. */
  readonly orders: WorkerOrders;
  /** Machines that moved to or from another region. */
  readonly moves: MoveNotes;
}

export function reloadSystemCaches(caches: SystemCaches, changedRows: readonly ChangedRow[]): void {
  for (const { table, key } of changedRows) {
    if (table === MEMBERS_TABLE.name) caches.members.reload(String(key[0]));
    else if (table === WORKERS_TABLE_NAME) caches.workers.reload(String(key[0]));
  }
  const withNewOrders = changedRows.filter(({ table }) => table === ORDERS.table).map(({ key }) => String(key[0]));
  for (const worker of new Set(withNewOrders)) caches.orders.reload(worker);
  const moved = changedRows.filter(({ table }) => table === MOVES_TABLE.name);
  if (moved.length > 0) caches.moves.reload(moved.map(({ key }) => key));
}
