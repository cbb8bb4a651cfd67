/**
 * Most health checks probe a service on their own host (the worker), by the name that the worker advertises. That name
 * may be unusable from the host itself, because DNS is down, or because it points to a public address outside a NAT.
 * This file supplies IP addresses that were looked up in the background, so that such checks keep passing.
 *
 * Probing loopback instead would fail a service that listens only at the real address, and pass one that no other host
 * can reach. Rows keep the name, because clients need it for TLS.
 *
 * Because a check can pass at the host's own address, it does not notice that a NAT fails to forward the port.
 */
import type { WorkerLocation } from "../worker-address.ts";
import type { AddressLookup } from "./connection.ts";

/**
 * Returns a function that lists the IP addresses to try for a host. For any host other than the worker, the list is
 * empty, which means that the name is resolved as usual.
 *
 * The worker's name gives the addresses to which it last `resolved`. If the check itself names no host (`isImplied`),
 * local addresses (`inner`) are tried too. They come last, because inside a container they are not the worker's.
 */
export function addressLookupFor(worker: WorkerLocation, isImplied: boolean): AddressLookup {
  return (host) => (host === worker.host ? [...worker.resolved, ...(isImplied ? worker.inner : [])] : []);
}
