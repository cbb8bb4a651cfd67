/**
 * Divides one client's traffic for an app between regions. The unit is a "seat", one machine's worth of traffic. The
 * nearest working region gets a seat for each of its working machines. Further regions add seats until the total
 * reaches half the number of machines that normally serve the client. A further region that is itself degraded stops at
 * a lower total.
 *
 * For example, the nearest region has 2 working machines out of 10. It gets 2 seats, and a healthy next region adds 3.
 */
import { estimateDemand, type SizedRegion } from "./traffic-demand.js";

export interface Candidate extends SizedRegion {
  /** How many machines are working, out of the `fullSize` that are meant to serve in this region. */
  readonly capacity: number;
  /** How many machines can be tried if none is known to work, including unreachable ones. */
  readonly lastResortCapacity: number;
  readonly hasStaleData: boolean;
}

interface Seats {
  readonly seats: number;
  /** Why the region gets seats. A nearer region may be partly unhealthy (`spill`) or unreachable (`for-lost`). */
  readonly reason: "nearest" | "spill" | "for-lost" | "last-resort";
}

/** Returns the seats of each region that gets traffic. `regions` are in the client's order of preference. */
export function assignSeats(regions: readonly Candidate[]): Map<Candidate, Seats> {
  // A region is lost while it is unreachable, and briefly after its return.
  const [nearest, ...further] = regions.filter(({ capacity, isLost }) => capacity > 0 && !isLost);
  if (nearest === undefined) return failOpen(regions);

  const seatsByRegion = new Map<Candidate, Seats>();
  seatsByRegion.set(nearest, { seats: nearest.capacity, reason: "nearest" });
  let totalSeats = nearest.capacity;
  // `normalSize` is the number of machines that would serve this client if nothing had failed.
  const { normalSize, reason } = estimateDemand(regions, nearest);
  for (const region of further) {
    // Do not divert traffic from machines that we know to be current to machines that may be gone. If the nearest
    // region's data is stale too, as during an outage of the global index, still spread the load rather than overload
    // that region.
    if (region.hasStaleData && !nearest.hasStaleData) continue;
    const missingSeats = targetTotalSeats(normalSize, region) - totalSeats;
    const seats = Math.min(region.capacity, missingSeats);
    if (seats <= 0) continue;
    seatsByRegion.set(region, { seats, reason });
    totalSeats += seats;
  }
  return seatsByRegion;
}

/** If no reachable region has a working machine, the first region with any machine to try gets all traffic. */
function failOpen(regions: readonly Candidate[]): Map<Candidate, Seats> {
  const seatsByRegion = new Map<Candidate, Seats>();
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
function targetTotalSeats(normalSize: number, { capacity, fullSize }: Candidate): number {
  return Math.floor((normalSize * capacity) / fullSize / 2);
}
