/**
 * Divides one client's traffic for an app between regions, and says why each gets its share. Normally the nearest
 * region gets all of it. If that region has lost too many machines, some traffic _spills_ to further regions.
 *
 * The unit is a _seat_, one machine's worth of traffic. The nearest working region gets a seat for each of its working
 * machines. Further regions add seats until the total reaches half the number of machines that normally serve the
 * client. Suppose that only 2 of iad's 10 machines work. iad gets 2 seats and fra adds 3, so their shares are 40% and
 * 60%.
 */
import type { ListedMachine } from "./judge.ts";
import { canFailOpen, isFailing, isMerelyUnreached, type OutOfService } from "./out.ts";
import type { Contact } from "./region-machines.ts";

/** A region as one client sees it. */
export interface SteeredRegion {
  readonly region: string;
  readonly contact?: Contact | undefined;
  /** Most of the region's agents are unreachable. */
  readonly isMinority?: boolean;
  /** `machines` may be stale. The region itself may be fine, as when only the global index is down. */
  readonly isUnheard: boolean;
  /** The global index says that the region serves the app, but its machines are no longer known. */
  readonly isUncounted: boolean;
  /** The more distant regions that the client prefers while this region is lost or on standby. */
  readonly nearerThan: readonly string[];
  readonly out?: OutOfService | undefined;
  /**
   * The machines that the client selects. Evaluate the app's health first, and only then filter by tag. In the other
   * order, an unreachable former primary could be the only machine with the tag `primary`. The app would seem to have
   * no healthy machine, so the former primary would get traffic as a last resort.
   */
  readonly machines: readonly ListedMachine[];
}

type ShareReason = keyof typeof SHARE_TEXTS;

export const SHARE_TEXTS = {
  nearest: "it is the nearest region with a healthy machine",
  spill: "fewer than half of a nearer region's machines are healthy",
  "for-lost": "it takes over some traffic from an unreachable region",
  "last-resort": "no machine is confirmed healthy, so the last known ones are used",
  "not-needed": "nearer regions have enough healthy machines",
  lost: "it is unreachable",
  returning: "it has been back for less than a minute",
  unheard: "only its last known machines are available",
  "none-passes": "none of its machines is healthy",
};

export interface RegionShare {
  readonly region: string;
  /** The number of healthy machines. Machines that share an address count once. */
  readonly passing: number;
  /** The number of machines that would serve if nothing had failed. */
  readonly counted: number;
  readonly seats: number;
  /** From 0 to 1. */
  readonly share: number;
  readonly reason: ShareReason;
}

interface CurrentCapacity {
  readonly healthy: number;
  /**
   * Also counts the machines that are avoided on a guess, because their worker is unconfirmed or merely unreached. A
   * lower count could send traffic to other regions although nothing has failed.
   */
  readonly capacity: number;
  /**
   * Also includes the unreachable machines that get traffic because the app has no healthy machine. This number counts
   * every machine, whereas the other two count machines with the same address only once.
   */
  readonly lastResortCapacity: number;
}

interface CountedRegion extends CurrentCapacity, Pick<SteeredRegion, "isUncounted" | "isUnheard" | "nearerThan"> {
  readonly name: string;
  readonly fullSize: number;
  /** The region is unreachable, or only just back. */
  readonly isLost: boolean;
  /** The region may pass traffic on even while it is reachable, if too many of its machines are unhealthy. */
  readonly maySpill: boolean;
  readonly reasonIfUnused: ShareReason;
}

/**
 * Returns each region's share. `regions` and the result are in the client's order of preference. `spills` is the
 * setting `endpoints.spill`, which lets a reachable but mostly unhealthy region pass traffic on.
 */
export function sharesOf(regions: readonly SteeredRegion[], spills: boolean): RegionShare[] {
  const countedRegions = regions.map((region) => countRegion(region, spills));
  const seatsByRegion = assignSeats(countedRegions);
  const totalSeats = [...seatsByRegion.values()].reduce((sum, { seats }) => sum + seats, 0);
  return countedRegions.map((region) => {
    const { seats, reason } = seatsByRegion.get(region) ?? { seats: 0, reason: region.reasonIfUnused };
    const share = seats === 0 ? 0 : seats / totalSeats;
    return { region: region.name, passing: region.healthy, counted: region.fullSize, seats, share, reason };
  });
}

function countRegion(region: SteeredRegion, spills: boolean): CountedRegion {
  const { healthy, capacity, lastResortCapacity } = currentCapacity(region);
  return {
    name: region.region,
    healthy,
    capacity,
    lastResortCapacity,
    fullSize: fullSizeOf(region.machines, new Set(region.out?.departed)),
    isUncounted: region.isUncounted,
    isLost: region.contact !== undefined,
    isUnheard: region.isUnheard,
    // A region that has lost most agents may spill even if the setting is off. Its few remaining hosts would otherwise
    // get the whole region's traffic.
    maySpill: spills || region.isMinority === true,
    nearerThan: region.nearerThan,
    reasonIfUnused: whyUnused(region, capacity),
  };
}

function whyUnused({ contact, isUnheard }: SteeredRegion, capacity: number): ShareReason {
  if (contact !== undefined) return contact;
  if (capacity === 0) return "none-passes";
  return isUnheard ? "unheard" : "not-needed";
}

function currentCapacity({ machines, out }: SteeredRegion): CurrentCapacity {
  // Avoided machines count only while the region has a machine that can take their traffic.
  if (!machines.some(({ isUsed }) => isUsed)) return { healthy: 0, capacity: 0, lastResortCapacity: 0 };

  const healthyMachines = machines.filter(isHealthy);
  const avoided = machines.filter(
    (it) => isUnconfirmed(it) || (it.isStarted && isMerelyUnreached(it.worker, it.reason, out)),
  );
  const healthy = countAddresses(healthyMachines);
  return {
    healthy,
    capacity: avoided.length === 0 ? healthy : countAddresses([...healthyMachines, ...avoided]),
    lastResortCapacity: machines.filter((machine) => machine.isUsed || isUnconfirmed(machine)).length,
  };
}

function isHealthy(machine: ListedMachine): boolean {
  return machine.isUsed && machine.reason === undefined;
}

function isUnconfirmed(machine: ListedMachine): boolean {
  return machine.reason === "unconfirmed";
}

/**
 * Counts the machines that would serve if nothing had failed. With 2 healthy machines, 8 that fail their checks and 5
 * on drained workers, that is 10.
 */
function fullSizeOf(machines: readonly ListedMachine[], departedWorkers: ReadonlySet<string>): number {
  return countAddresses(machines.filter((machine) => isMeantToServe(machine, departedWorkers)));
}

function isMeantToServe(machine: ListedMachine, departedWorkers: ReadonlySet<string>): boolean {
  const { isStarted, check, reason, worker = "" } = machine;
  // `isStarted` is false both for a stopped machine and for a machine that fails its health check.
  const isStoppedOnPurpose = !isStarted && !isFailing(check);
  if (isStoppedOnPurpose) return false;
  if (reason === undefined || isUnconfirmed(machine)) return true;

  // A machine is still meant to serve if its region, worker or registrar is unreachable. Any other reason, such as a
  // drain, takes the machine out of the count.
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

interface Seats {
  readonly seats: number;
  readonly reason: "nearest" | "spill" | "for-lost" | "last-resort";
}

/** Returns the seats of each region that gets traffic. `regions` are in the client's order of preference. */
function assignSeats(regions: readonly CountedRegion[]): Map<CountedRegion, Seats> {
  const [nearest, ...further] = regions.filter(({ capacity, isLost }) => capacity > 0 && !isLost);
  if (nearest === undefined) return failOpen(regions);

  const seatsByRegion = new Map<CountedRegion, Seats>();
  seatsByRegion.set(nearest, { seats: nearest.capacity, reason: nearest.healthy > 0 ? "nearest" : "last-resort" });
  let totalSeats = nearest.capacity;
  const { normalSize, reason } = estimateDemand(regions, nearest);
  for (const region of further) {
    // Do not divert traffic from machines that we know to be current to machines that may be gone. If the nearest
    // region's data is stale too, as during an outage of the global index, still spread the load rather than overload
    // that region.
    if (region.isUnheard && !nearest.isUnheard) continue;
    const missingSeats = targetTotalSeats(normalSize, region) - totalSeats;
    const seats = Math.min(region.capacity, missingSeats);
    if (seats <= 0) continue;
    seatsByRegion.set(region, { seats, reason });
    totalSeats += seats;
  }
  return seatsByRegion;
}

/** If no reachable region has a working machine, the first region with any machine to try gets all traffic. */
function failOpen(regions: readonly CountedRegion[]): Map<CountedRegion, Seats> {
  const seatsByRegion = new Map<CountedRegion, Seats>();
  const region = regions.find(({ lastResortCapacity }) => lastResortCapacity > 0);
  if (region !== undefined) seatsByRegion.set(region, { seats: region.lastResortCapacity, reason: "last-resort" });
  return seatsByRegion;
}

/**
 * Returns the total up to which a further region adds seats. The total is half the normal size, multiplied by the
 * fraction of the further region's machines that work. The fraction keeps equally degraded regions from sending each
 * other traffic. If 2 of 10 machines work in both regions, the total is 5 × 2/10 = 1 seat, and the nearest region
 * already has 2.
 */
function targetTotalSeats(normalSize: number, { capacity, fullSize }: CountedRegion): number {
  return Math.floor((normalSize * capacity) / fullSize / 2);
}

interface Demand {
  /** The number of machines that would serve the client if nothing had failed. */
  readonly normalSize: number;
  /** Whether the size is that of a reachable region (`spill`), or of a lost one. */
  readonly reason: "spill" | "for-lost";
}

/**
 * Suppose that a client normally uses iad's 100 machines, iad is unreachable, and the next region, fra, has only 4. To
 * avoid overloading fra, the traffic must be spread over further regions, which requires knowing how much there is.
 *
 * Here the estimate is 100, the size of iad. In general, it is the size of the largest region that passes traffic on,
 * and is at least as near as `serving`, the first region that works. Without such a region, it is 0.
 */
function estimateDemand(regions: readonly CountedRegion[], serving: CountedRegion): Demand {
  const servingIndex = regions.indexOf(serving);
  // A lost iad ranks after fra although it is nearer, and then has fra in its `nearerThan`.
  const nearby = regions.filter(({ nearerThan }, at) => at <= servingIndex || nearerThan.includes(serving.name));

  const lost = nearby.filter(({ isLost }) => isLost);
  // A lost region of unknown size is assumed to be as large as the app's largest. Spreading a small region's traffic
  // too widely only costs latency, but sending a large region's traffic to a tiny neighbour takes that neighbour down.
  const lostSize = lost.some(({ isUncounted }) => isUncounted) ? largestSize(regions) : largestSize(lost);
  const spillingSize = largestSize(nearby.filter(({ maySpill }) => maySpill));

  if (spillingSize > lostSize) return { normalSize: spillingSize, reason: "spill" };
  return { normalSize: lostSize, reason: "for-lost" };
}

function largestSize(regions: readonly CountedRegion[]): number {
  return Math.max(0, ...regions.map(({ fullSize }) => fullSize));
}
