/**
 * A registrar is a process that registers a worker's machines under a lease. If the lease expires, those machines are
 * unhealthy. A worker that is cut off from its region reads the region's apps through a router, but the region no
 * longer hears what happens to this worker's leases. This file corrects that from the worker's own replica.
 */
import type { RegionPart } from "../wire/messages.ts";

/**
 * In an app's state, `out.registrars` lists the expired leases, such as `iad-2/docker/`. This takes the worker's
 * entries from its `own` replica, and all others from the state that the router has `relayed`.
 */
export function withOwnLeases(relayed: RegionPart, worker: string, own: RegionPart | undefined): RegionPart {
  const { out = {} } = relayed;
  const isOnThisWorker = (prefix: string): boolean => prefix.startsWith(`${worker}/`);
  const expiredInRegion = out.registrars ?? [];
  const expiredHere = (own?.out?.registrars ?? []).filter(isOnThisWorker);
  if (expiredInRegion.length === 0 && expiredHere.length === 0) return relayed;
  const registrars = [...expiredInRegion.filter((it) => !isOnThisWorker(it)), ...expiredHere];
  return { ...relayed, out: { ...out, registrars } };
}
