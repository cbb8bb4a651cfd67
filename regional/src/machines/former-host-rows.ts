/**
 * When a new host takes over the worker name `iad-2`, the rows of the old host's machines still say `iad-2`. This file
 * decides what may happen to such rows. An operator can have the new host adopt them. Otherwise, the region deletes
 * them once it has automatically removed the old host after a long absence.
 *
 * A host is identified by the node ids that its agent has had. A row's `nodes` are those of the host it came from.
 */
import type { WorkerRow } from "@patina/database";
import { areAllRemoved, areAutoRemoved, holderAt, previousHolder } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.js";

type Database = HostAgent["database"];

/** Selects the rows that the present host may adopt. Suppose that hosts A, B and now C have had the worker's name. */
export function adoptableAmong(database: Database, worker: string, rows: readonly WorkerRow[]): WorkerRow[] {
  const hosts = database.workerRows.hosts(worker);
  const previousHost = previousHolder(hosts)?.nodes ?? [];
  const presentHost = holderAt(hosts, Infinity)?.nodes ?? []; // The last host that has taken the name.
  return rows.filter((row) => {
    // C's rows are its own already.
    if (isFrom(row, presentHost)) return false;
    // B's rows qualify even if B was removed automatically, because C may be the same server after a long re-imaging.
    if (isFrom(row, previousHost)) return true;
    // A's rows qualify unless they are about to be deleted.
    return !awaitsAutoDeletion(database, worker, row);
  });
}

function isFrom(row: WorkerRow, hostNodes: readonly string[]): boolean {
  return row.nodes.some((node) => hostNodes.includes(node));
}

/** Whether the row's host was removed automatically, and no other host that may run the machine is left. */
export function awaitsAutoDeletion(database: Database, worker: string, row: WorkerRow): boolean {
  const administrativeState = database.orders.of(worker);
  if (!areAutoRemoved(administrativeState, row.nodes)) return false;
  // If iad-1 wrote a row for iad-2, the machine may be on any host that had been called iad-2 by then.
  const { claimants: possibleHosts } = row;
  return areAllRemoved(administrativeState, possibleHosts);
}
