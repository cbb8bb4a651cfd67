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

/** `stored` has the leases as the database has them, and `expired` names those that have expired since. */
export function expiryMask(
  expired: readonly string[],
  stored: readonly RegistrarState[],
  ticksSinceDiskFailure: number,
): number {
  // The shared bit is a last resort for a failing disk. Otherwise, one scheduler's crash could make most hosts send
  // a mask at once. Peers then ignore all masks, as a safeguard against hiding the whole region's machines.
  const hasDiskFailedRecently = ticksSinceDiskFailure <= RECENT_FAILURE_TICKS;
  const setsSchedulersBit = hasDiskFailedRecently && haveAllSchedulersExpired(expired, stored);
  // The three built-in names set their bits, the placeholder `SCHEDULERS` sets the shared bit, and others set none.
  return encodeLapses(setsSchedulersBit ? [...expired, SCHEDULERS] : expired);
}

/** The shared bit makes all schedulers' machines unhealthy, so it must not be set while any scheduler is running. */
function haveAllSchedulersExpired(expired: readonly string[], stored: readonly RegistrarState[]): boolean {
  const storedAsRunning = stored.filter(({ source: name, isLapsed }) => !isLapsed && isSchedulerLease(name));
  return storedAsRunning.length > 0 && storedAsRunning.every(({ source: name }) => expired.includes(name));
}
