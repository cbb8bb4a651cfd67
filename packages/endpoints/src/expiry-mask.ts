/**
 * Builds the bit mask with which an agent tells its peers about leases that have expired ("lapsed"), before the expiry
 * is in its database. The peers can then treat those leases' machines as unhealthy, even if the agent's disk is full.
 * The registrars `docker`, `file` and `consul` have one bit each. Users' schedulers hold leases too, and share one bit.
 */
import { LEASE_TICKS, type RegistrarState } from "./registrar-state.js";
import { isSchedulerLease } from "./scheduler-leases.js";
import { encodeLapses, SCHEDULERS } from "./unwritten-lapses.js";

/** A disk failure counts as recent for twice the length of a lease. */
const RECENT_FAILURE_TICKS = 2 * LEASE_TICKS;

/** `expired` names the leases whose expiry is not among the `stored` states yet. A tick is one second. */
export function expiryMask(
  expired: readonly string[],
  stored: readonly RegistrarState[],
  ticksSinceDiskFailure: number,
): number {
  // With a working disk, a scheduler's expiry is only written, and not reported. A scheduler can die on most hosts at
  // once, and agents ignore every mask while most hosts send one, so as not to hide the whole region's machines.
  // Reporting it would thus drown out the reports about other registrars.
  const hasDiskFailedRecently = ticksSinceDiskFailure <= RECENT_FAILURE_TICKS;
  const setsSchedulersBit = hasDiskFailedRecently && haveAllSchedulersExpired(expired, stored);
  // `encodeLapses` skips the names of individual schedulers. Only the name `SCHEDULERS` sets their shared bit.
  return encodeLapses(setsSchedulersBit ? [...expired, SCHEDULERS] : expired);
}

/** The shared bit requires this, so that a dead scheduler never takes traffic from a running one. */
function haveAllSchedulersExpired(expired: readonly string[], stored: readonly RegistrarState[]): boolean {
  const storedAsRunning = stored.filter(({ source, isLapsed }) => !isLapsed && isSchedulerLease(source));
  return storedAsRunning.length > 0 && storedAsRunning.every(({ source }) => expired.includes(source));
}
