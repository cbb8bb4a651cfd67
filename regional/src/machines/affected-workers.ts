/**
 * Finds the workers whose machines may have gained or lost traffic through a change to Patina's own tables: leases,
 * worker names, and "orders", the administrative records such as drains and removals.
 */
import type { ChangedRow } from "@patina/base";
import { ORDERS, WORKERS_TABLE_NAME } from "@patina/database";
import type { HostAgent } from "./host-agent.js";

export function workersAffectedBy(rows: readonly ChangedRow[], database: HostAgent["database"]): string[] {
  const leaseTable = database.registrars.table;
  const ordersAndLeases = rows.filter(({ table }) => table === ORDERS.table || table === leaseTable);
  const theirWorkers = ordersAndLeases.map(({ key: [worker] }) => String(worker));
  return [...new Set([...theirWorkers, ...removedNamesBackInUse(rows, database)])];
}

/** Finds the removed workers whose names are in use again, as when a new host joins as `iad-2` after its removal. */
function removedNamesBackInUse(rows: readonly ChangedRow[], database: HostAgent["database"]): string[] {
  const nodes = rows.flatMap(({ table, key }) => (table === WORKERS_TABLE_NAME ? String(key[0]) : []));
  if (nodes.length === 0) return [];
  const workerNameByNode = database.workers.all();
  return nodes
    .flatMap((node) => workerNameByNode.get(node) ?? [])
    .filter((it) => database.orders.of(it).removal !== undefined);
}
