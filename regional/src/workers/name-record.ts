/**
 * Computes the writes with which an agent records its worker name, such as `iad-2`, in the region's replicated tables.
 * One row maps the agent's node id to the name. Several hosts may use one name in succession, so a new host also writes
 * a second row, its tenure, which says when it got the name.
 */
import type { RowWrite } from "@patina/base";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";

type Inputs = Pick<HostAgent, "database" | "nodeId" | "hasSynced">;

/** Whether the region has neither a name nor a tenure for this agent's node. */
export function isUnknownToRegion(daemon: Inputs, worker: string): boolean {
  return !daemon.database.workers.all().has(daemon.nodeId) && !hasTenure(daemon, worker);
}

/** Returns the rows to write now. An empty list means "try again later", and `already-recorded` means "done". */
export function nameWrites(
  daemon: Inputs,
  workers: Workers,
  worker: string,
  nowMs: number,
): RowWrite[] | "already-recorded" {
  const { database, nodeId } = daemon;
  // `naming` returns the writes that would map this node to the name, and none if the table already does.
  const missingRows = database.workers.naming(nodeId, worker);
  if (missingRows.length === 0) return "already-recorded";
  // Catch up first. A host that has lost its disk would otherwise record itself as a new host.
  if (!daemon.hasSynced) return [];
  return needsNewTenure(daemon, workers, worker) ? [...missingRows, newTenureRow(daemon, worker, nowMs)] : missingRows;
}

function needsNewTenure(daemon: Inputs, workers: Workers, worker: string): boolean {
  // A restore from a backup can delete the row with the node's name, but keeps its tenure.
  const lostNameInRestore = hasTenure(daemon, worker) && !daemon.database.workers.all().has(daemon.nodeId);
  if (lostNameInRestore) return false;
  // A host is distinct from the name's earlier hosts if it has a certificate, or if those hosts have all been removed.
  // Otherwise, it is assumed to be the same host with a new disk, which also gave it a new node id.
  return workers.isDistinct;
}

/** Tenures are stored among a worker's administrative records (`orders`). `ordering` builds the write of one record. */
function newTenureRow({ database, nodeId }: Inputs, worker: string, sinceMs: number): RowWrite {
  const takeoverTimes: number[] = []; // The host has not yet taken the name over from another host.
  return database.orders.ordering(worker, `tenure/${nodeId}` as const, sinceMs, takeoverTimes);
}

function hasTenure({ database, nodeId }: Inputs, worker: string): boolean {
  return database.orders.of(worker)[`tenure/${nodeId}`] !== undefined;
}
