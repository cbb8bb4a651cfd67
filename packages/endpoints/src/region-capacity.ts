/**
 * Counts how much capacity a region has for an app now, and how much it would have without failures. `sharesOf` uses
 * the counts to split a client's traffic between regions. For example, a region with 2 healthy machines, 8 that fail
 * their checks and 5 on drained workers has `passing` 2 and `counted` 10.
 *
 * A machine with the reason `unconfirmed` is "demoted": its worker's latest changes may be missing, so its neighbours
 * get its traffic. It still counts as capacity, so that uncertainty about one worker sends no traffic to other regions.
 */
import type { ListedMachine } from "./judge.js";
import { canFailOpen, isFailing } from "./out.js";

export interface RegionCapacity {
  /** The number of machines that get traffic or are demoted. */
  readonly used: number;
  /** The number of addresses of healthy and demoted machines. */
  readonly passing: number;
  /** The part of `passing` that only demoted machines have. */
  readonly demoted: number;
  /** The number of addresses of machines that are meant to serve: healthy, failing a check, or unreachable. */
  readonly counted: number;
}

/** `departedWorkers` have been unreachable for over an hour, so their machines are no longer expected to serve. */
export function countCapacity(
  machines: readonly ListedMachine[],
  departedWorkers: ReadonlySet<string>,
): RegionCapacity {
  const counted = countAddresses(machines.filter((machine) => isMeantToServe(machine, departedWorkers)));
  // Demoted machines count only while the region has another machine that can take their traffic.
  if (!machines.some(mayGetTraffic)) return { used: 0, passing: 0, demoted: 0, counted };

  const available = machines.filter((machine) => mayGetTraffic(machine) || isDemoted(machine));
  // An app without healthy machines "fails open" to unreachable ones. They are available, but in neither list below.
  const healthyMachines = available.filter(hasNoOutsideProblem);
  const demotedMachines = available.filter(isDemoted);
  const healthy = countAddresses(healthyMachines);
  // An address that a demoted machine shares with a healthy one counts once, as healthy.
  const passing = demotedMachines.length === 0 ? healthy : countAddresses([...healthyMachines, ...demotedMachines]);
  return { used: available.length, passing, demoted: passing - healthy, counted };
}

function mayGetTraffic({ isUsed }: ListedMachine): boolean {
  return isUsed;
}

function isDemoted({ reason }: ListedMachine): boolean {
  return reason === "unconfirmed";
}

/** `reason` names a problem outside the machine, such as a drained worker. A failed check is in `check` instead. */
function hasNoOutsideProblem({ reason }: ListedMachine): boolean {
  return reason === undefined;
}

function isMeantToServe(machine: ListedMachine, departedWorkers: ReadonlySet<string>): boolean {
  const { isStarted, check, reason, worker = "" } = machine;
  // A machine that fails its health check is also marked as not started.
  const isStoppedOnPurpose = !isStarted && !isFailing(check);
  if (isStoppedOnPurpose) return false;
  if (hasNoOutsideProblem(machine) || isDemoted(machine)) return true;
  // Being unreachable is a failure. Other reasons, such as a drain, do not count as lost capacity.
  const isRegionUnreachable = reason === "region-lost";
  const isWorkerOrRegistrarUnreachable = canFailOpen(reason);
  return isRegionUnreachable || (isWorkerOrRegistrarUnreachable && !departedWorkers.has(worker));
}

/**
 * Counts distinct addresses. A service that registers under a new id after each crash leaves failing rows with the
 * address of a healthy row, and these must not count as lost capacity.
 */
function countAddresses(machines: readonly ListedMachine[]): number {
  const portsByHost = new Map<string, Set<number | undefined>>();
  for (const { host, port } of machines) portsByHost.set(host, (portsByHost.get(host) ?? new Set()).add(port));
  return [...portsByHost.values()].reduce((sum, { size }) => sum + size, 0);
}
