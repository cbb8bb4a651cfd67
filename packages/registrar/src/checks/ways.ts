/** Decides which addresses a check dials. */
import type { WorkerPlace } from "../worker-address.js";
import type { Ways } from "./connection.js";

/**
 * A check that `isImplied` names no host, and means the worker wherever it is. The published address comes first even so, since a registrar
 * in a container has other interfaces than its worker. A check that names the worker only gains the last answer of the resolver.
 */
export function waysAt(worker: WorkerPlace, isImplied: boolean): Ways {
  return (host) => (host === worker.host ? [...worker.resolved, ...(isImplied ? worker.inner : [])] : []);
}
