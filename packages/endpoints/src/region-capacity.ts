/**
 * Counts how much capacity a region has for an app now, and how much it would have without failures. A region that has
 * lost most of its capacity can then pass some traffic to other regions. A machine's `reason`, if it has one, names a
 * problem that takes its traffic away, such as a drained or unreachable worker.
 */
import type { ListedMachine } from "./judge.js";
import { canFailOpen, isFailing } from "./out.js";

interface CurrentCapacity {
  readonly healthy: number;
  /**
   * The number of healthy and unconfirmed machines. A machine is unconfirmed if its worker's latest changes may be
   * missing. The region's other machines then take its traffic. It still counts as capacity, because a lower count
   * could send traffic to other regions although nothing has failed.
   */
  readonly capacity: number;
  /**
   * Also includes the unreachable machines that get traffic because the app has no healthy machine. This number counts
   * every machine, whereas the other two count machines with the same address only once.
   */
  readonly lastResortCapacity: number;
}

export function currentCapacity(machines: readonly ListedMachine[]): CurrentCapacity {
  // Unconfirmed machines count only while the region has another machine that can take their traffic.
  if (!machines.some(getsTraffic)) return { healthy: 0, capacity: 0, lastResortCapacity: 0 };

  const healthyMachines = machines.filter(isHealthy);
  const unconfirmed = machines.filter(isUnconfirmed);
  const healthy = countAddresses(healthyMachines);
  return {
    healthy,
    capacity: unconfirmed.length === 0 ? healthy : countAddresses([...healthyMachines, ...unconfirmed]),
    lastResortCapacity: machines.filter((machine) => getsTraffic(machine) || isUnconfirmed(machine)).length,
  };
}

function getsTraffic(machine: ListedMachine): boolean {
  return machine.isUsed;
}

function isHealthy(machine: ListedMachine): boolean {
  return getsTraffic(machine) && machine.reason === undefined;
}

function isUnconfirmed(machine: ListedMachine): boolean {
  return machine.reason === "unconfirmed";
}

/**
 * Counts the machines that would serve if nothing had failed. With 2 healthy machines, 8 that fail their checks and 5
 * on drained workers, that is 10. `departedWorkers` have been unreachable for over an hour, and no longer count.
 */
export function fullSize(machines: readonly ListedMachine[], departedWorkers: ReadonlySet<string>): number {
  return countAddresses(machines.filter((machine) => isMeantToServe(machine, departedWorkers)));
}

function isMeantToServe(machine: ListedMachine, departedWorkers: ReadonlySet<string>): boolean {
  const { isStarted, check, reason, worker = "" } = machine;
  // `isStarted` is false both for a stopped machine and for a machine that fails its health check.
  const isStoppedOnPurpose = !isStarted && !isFailing(check);
  if (isStoppedOnPurpose) return false;
  if (reason === undefined || isUnconfirmed(machine)) return true;

  // A machine is still meant to serve if its region, worker or registrar (health checker) is unreachable. Any other
  // reason, such as a drain, takes the machine out of the count.
  const isRegionUnreachable = reason === "region-lost";
  if (isRegionUnreachable) return true;
  const isWorkerOrRegistrarUnreachable = canFailOpen(reason);
  return isWorkerOrRegistrarUnreachable && !departedWorkers.has(worker);
}

/**
 * Counts the machines' distinct addresses. Suppose that a service registers under a new id after each of three crashes.
 * It leaves three failing rows and one healthy row, all with one address. Counting rows would wrongly show that three
 * quarters of its capacity are lost.
 */
function countAddresses(machines: readonly ListedMachine[]): number {
  const portsByHost = new Map<string, Set<number | undefined>>();
  for (const { host, port } of machines) portsByHost.set(host, (portsByHost.get(host) ?? new Set()).add(port));
  return [...portsByHost.values()].reduce((sum, { size }) => sum + size, 0);
}
