/**
 * Computes the writes with which an agent records its worker name, such as `iad-2`, in the region's replicated tables.
 * Several hosts may use one name in succession, so a new host also writes `tenure/NODE`, which says when it got the
 * name.
 */
import type { RowWrite } from "@patina/base";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";

type Inputs = Pick<HostAgent, "database" | "nodeId" | "hasSynced">;

/** Whether the region has neither a name nor a tenure for this agent's node. */
export function isUnknownToRegion(daemon: Inputs, worker: string): boolean {
  return !daemon.database.workers.all().has(daemon.nodeId) && !hasTenure(daemon, worker);
}

export function nameWrites(
  daemon: Inputs,
  workers: Workers,
  worker: string,
  nowMs: number,
): RowWrite[] | "already-recorded" {
  const { database, nodeId } = daemon;
  const writes = database.workers.naming(nodeId, worker);
  if (writes.length === 0) return "already-recorded";
  // Catch up first. A host that has lost its disk would otherwise record itself as a new host.
  if (!daemon.hasSynced) return [];
  // A restore from a backup can delete the row with the node's name, but keeps its tenure.
  const lostNameInRestore = hasTenure(daemon, worker) && !database.workers.all().has(nodeId);
  if (lostNameInRestore) return writes;
  const isOldHostWithNewDisk = !workers.isDistinct;
  if (isOldHostWithNewDisk) return writes;
  const noTakeoversYet: number[] = [];
  const tenureWrite = database.orders.ordering(worker, `tenure/${nodeId}` as const, nowMs, noTakeoversYet);
  return [...writes, tenureWrite];
}

function hasTenure({ database, nodeId }: Inputs, worker: string): boolean {
  return database.orders.of(worker)[`tenure/${nodeId}`] !== undefined;
}
