/**
 * A process that registers machines holds a lease at its host's agent. If the lease expires ("lapses"), the agent
 * writes that to the database, and the machines become unhealthy. The write fails if the disk is full, so the agent
 * also sends its peers a bit mask of the expiries that it has not written yet. This file builds that mask:
 *
 *   1, 2, 4   the leases of the built-in registrars `docker`, `file` and `consul`
 *   8         one shared bit for the leases of all of the users' own processes ("schedulers")
 */
import { LEASE_TICKS, type RegistrarState } from "./registrar-state.js";
import { isSchedulerLease } from "./scheduler-leases.js";
import { encodeLapses, SCHEDULERS } from "./unwritten-lapses.js";

/** A disk failure counts as recent for twice the length of a lease. A tick is one second. */
const RECENT_FAILURE_TICKS = 2 * LEASE_TICKS;

/** Returns the mask. `stored` are the leases in the database, and `expired` names those that have expired since. */
export function expiryMask(
  expired: readonly string[],
  stored: readonly RegistrarState[],
  ticksSinceDiskFailure: number,
): number {
  // Only a host whose disk has really failed sets the shared bit. Otherwise, if a scheduler with leases on most hosts
  // crashed, most hosts would send a mask. Peers would then ignore all masks, as a safeguard against hiding a whole
  // region's machines at once.
  const hasDiskFailedRecently = ticksSinceDiskFailure <= RECENT_FAILURE_TICKS;
  const setsSchedulersBit = hasDiskFailedRecently && haveAllSchedulersExpired(expired, stored);
  // `encodeLapses` ignores the names of single schedulers. Only the placeholder `SCHEDULERS` sets the shared bit.
  return encodeLapses(setsSchedulersBit ? [...expired, SCHEDULERS] : expired);
}

/** Whether the last running schedulers have all expired. The shared bit makes every scheduler's machines unhealthy. */
function haveAllSchedulersExpired(expired: readonly string[], stored: readonly RegistrarState[]): boolean {
  const storedAsRunning = stored.filter(({ source: name, isLapsed }) => !isLapsed && isSchedulerLease(name));
  return storedAsRunning.length > 0 && storedAsRunning.every(({ source: name }) => expired.includes(name));
}
