/**
 * Builds the bit mask with which an agent tells its peers about leases that have expired ("lapsed"), before the expiry
 * is in its database. The peers can then treat those leases' machines as unhealthy, even if the agent's disk is full.
 * The registrars `docker`, `file` and `consul` have one bit each. Users' schedulers hold leases too, and share one bit.
 */
import { LEASE_TICKS, type RegistrarState } from "./registrar-state.js";
import { isSchedulerLease } from "./scheduler-leases.js";
import { encodeLapses, SCHEDULERS } from "./unwritten-lapses.js";

/** `expired` names the leases whose expiry is not among the `stored` states yet. A tick is one second. */
export function expiryMask(
  expired: readonly string[],
  stored: readonly RegistrarState[],
  ticksSinceDiskFailure: number,
): number {
  // While most hosts report an expiry, agents ignore all such reports, so as not to hide the whole region's machines.
  // A scheduler can die on most hosts at once, and would then drown out the reports about other registrars. It is
  // therefore reported only if the disk has failed. With a working disk, its expiry is simply written.
  const hasDiskFailedRecently = ticksSinceDiskFailure <= 2 * LEASE_TICKS;
  const reportsSchedulers = hasDiskFailedRecently && haveAllSchedulersExpired(expired, stored);
  return encodeLapses(reportsSchedulers ? [...expired, SCHEDULERS] : expired);
}

/** The shared bit requires this, so that a dead scheduler never takes traffic from a running one. */
function haveAllSchedulersExpired(expired: readonly string[], stored: readonly RegistrarState[]): boolean {
  const storedAsRunning = stored.filter(({ source, isLapsed }) => !isLapsed && isSchedulerLease(source));
  return storedAsRunning.length > 0 && storedAsRunning.every(({ source }) => expired.includes(source));
}
