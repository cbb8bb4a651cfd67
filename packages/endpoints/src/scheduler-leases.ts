/**
 * Validates the names under which users' own schedulers hold leases. A scheduler keeps renewing its lease as a sign of
 * life. If it stops, the machines whose ids begin with `WORKER/NAME/` become unhealthy. Patina's built-in registrars,
 * such as the one for Docker, hold leases in the same way, so a scheduler must not use their names.
 */

/**
 * The lease names of a worker's own registrars. Do not reorder them: each position is a bit in messages between agents.
 */
export const WORKER_SOURCES: readonly string[] = ["docker", "file", "consul"];

export const LEASE_NAME_CHARS_MAX = 63;
/**
 * The limit per worker. Every agent of the region stores the leases, and compares the ids of that worker's machines
 * with the expired ones.
 */
export const SCHEDULER_LEASES_MAX = 16;

const NAME = new RegExp(`^[a-z0-9-]{1,${LEASE_NAME_CHARS_MAX}}$`);
const KUBERNETES = "k8s";

/**
 * Whether a scheduler may have this name. A name has no slash, so the ids of two leases of one worker never overlap.
 */
export function isSchedulerLease(source: string): boolean {
  return NAME.test(source) && source !== KUBERNETES && !WORKER_SOURCES.includes(source);
}

/** Whether a lease of this worker would cover ids that begin with `k8s/`, as the ids of Kubernetes pods do. */
export function couldCoverPods(worker: string): boolean {
  return `${worker}/`.startsWith(`${KUBERNETES}/`);
}
