/** The names under which users' own schedulers hold leases. `RegistrarLeases` keeps these leases together with the registrars'. */

/** The sources of a worker's own registrars. Their order gives the bits that agents tell each other, so it must stay. */
export const WORKER_SOURCES: readonly string[] = ["docker", "file", "consul"];

export const LEASE_NAME_CHARS_MAX = 63;
/** For each worker. Every agent of the region stores them, and compares the ids of that worker's machines with the expired ones. */
export const SCHEDULER_LEASES_MAX = 16;

const NAME = new RegExp(`^[a-z0-9-]{1,${LEASE_NAME_CHARS_MAX}}$`);
const KUBERNETES = "k8s";

/** Whether a scheduler may have this name. A name has no slash, so the ids of two leases of one worker never overlap. */
export function isSchedulerLease(source: string): boolean {
  return NAME.test(source) && source !== KUBERNETES && !WORKER_SOURCES.includes(source);
}

/** The ids of pods begin with `k8s/CLUSTER/`, and so would the ids that a lease of such a worker covers. */
export function couldCoverPods(worker: string): boolean {
  return `${worker}/`.startsWith(`${KUBERNETES}/`);
}
