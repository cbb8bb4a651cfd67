/**
 * Chooses the machines for a weighted SRV response, and computes each one's share of the traffic. If several regions
 * split the traffic, `seats` gives their relative shares: with `[3, 1]`, the first region gets three quarters.
 * Otherwise, `seats` is undefined, and each region has its own SRV priority, so clients use one region at a time.
 */
import type { SrvRecord } from "./records.js";
import { interleave } from "./selection.js";
import { pickRepresentatives, recordsBySeats } from "./weights.js";

type ByRegion = readonly (readonly SrvRecord[])[];

export function chooseWithShares(
  byRegion: ByRegion,
  seats: readonly number[] | undefined,
  recordsMax: number,
): readonly { service: SrvRecord; share: number }[] {
  const recordCounts = recordsPerRegion(byRegion, seats, recordsMax);
  const sharesByRegion = byRegion.map((services, regionAt) => {
    const recordCount = recordCounts[regionAt];
    // Without a traffic split, a region's share is its number of records, so that the average record has 1.
    const regionShare = seats?.[regionAt] ?? recordCount;
    return divideShare(services, recordCount, regionShare);
  });
  // Interleave the regions, so that a truncated datagram contains some records of each.
  return interleave(sharesByRegion, recordsMax);
}

/** Returns how many of the response's records each region gets. */
function recordsPerRegion(byRegion: ByRegion, seats: readonly number[] | undefined, recordsMax: number): number[] {
  if (seats !== undefined) {
    // If there is room, each distinct weight gets a record, so that a canary with a low weight keeps its share.
    const distinctWeights = byRegion.map((services) => new Set(services.map(({ weight }) => weight)).size);
    return recordsBySeats(seats, recordsMax, distinctWeights);
  }
  // Without a traffic split, the regions take turns, and a record's priority is the index of its region.
  const interleaved = interleave(byRegion, recordsMax);
  return byRegion.map((_, regionAt) => interleaved.filter(({ priority }) => priority === regionAt).length);
}

/**
 * Picks a region's records, and divides the region's whole share of the traffic among them. For example, if two of ten
 * equal machines fit, and the region's share is 3, each of the two gets 1.5.
 */
function divideShare(
  services: readonly SrvRecord[],
  recordCount = 0,
  regionShare = 1,
): { service: SrvRecord; share: number }[] {
  // The fractions follow the machines' weights, and add up to 1.
  const picked = pickRepresentatives(services, recordCount);
  return picked.map(({ machine, fraction }) => ({ service: machine, share: fraction * regionShare }));
}
