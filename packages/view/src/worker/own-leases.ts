/**
 * A registrar is a process that registers a worker's machines under a lease. A worker that is cut off from its region
 * reads apps through a router, but only its own replica knows which of its registrars' leases have expired.
 */
import type { RegionPart } from "../wire/messages.js";

/**
 * In an app's state, `out.registrars` lists the expired leases as `WORKER/SOURCE/`. This takes the worker's entries
 * from its `own` replica, and all others from the state that the router has `relayed`.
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
