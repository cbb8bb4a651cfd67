/**
 * Chooses the IP addresses to which a health check connects when its target is the worker itself. The worker's
 * addresses are looked up in the background, so its checks keep passing while DNS is down, or behind NAT. Checks of
 * other hosts resolve their names as usual.
 */
import type { WorkerLocation } from "../worker-address.js";
import type { AddressLookup } from "./connection.js";

/**
 * If a check names no host (`isImplied`), it may also use the worker's own interface. The advertised address still
 * comes first, because a registrar in a container has different interfaces from its worker. A check that explicitly
 * names the worker gets only the addresses to which that name last resolved.
 */
export function addressLookupFor(worker: WorkerLocation, isImplied: boolean): AddressLookup {
  return (host) => (host === worker.host ? [...worker.resolved, ...(isImplied ? worker.inner : [])] : []);
}
