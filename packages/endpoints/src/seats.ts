/**
 * Divides one client's traffic for an app between regions, in "seats" of one machine's worth of traffic each.
 * The nearest working region gets a seat for each of its working machines. If that is less than half of the machines
 * that normally serve the client, further regions make up the difference to that half.
 *
 * For example, the nearest region has 2 working machines out of 10. It gets 2 seats, and the next region gets 3.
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
  /** A further region stands in for a nearer one that is partly unhealthy (`spill`) or unreachable (`for-lost`). */
  readonly reason: "nearest" | "spill" | "for-lost" | "last-resort";
}

/** `regions` are in the client's order of preference. The result omits those that get no traffic. */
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
    // Skip a region with stale data, unless the nearest region's data is stale too, as in an outage of the global
    // index. Skipping all further regions then could leave a tiny nearest region with all of a lost region's traffic.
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
 * The total up to which a further region adds seats: half the normal size, scaled by that region's working fraction.
 * Equally degraded regions thus send each other no traffic. With 2 of 10 working in both, the target is
 * 10 × 2/10 ÷ 2 = 1 seat, and the nearest region already has 2.
 */
function targetTotalSeats(normalSize: number, { capacity, fullSize }: Candidate): number {
  return Math.floor((normalSize * capacity) / fullSize / 2);
}
