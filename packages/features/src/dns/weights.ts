/**
 * Expresses a traffic split as SRV records, in a way that different proxies all follow.
 *
 * Caddy counts records and ignores SRV weights, so each region gets records in proportion to its seats. Whole records
 * can only approximate the split. HAProxy does read SRV weights, so the weights correct the remaining error.
 */

export interface Weighted {
  /** The machine's configured weight, as opposed to the weight in its SRV record. */
  readonly weight: number;
}

/** HAProxy reads SRV weights in steps of this size. */
const STEP = 256;
const STEPS_MAX = 255;
/**
 * The SRV weight of the heaviest record in every response. The scale is fixed because HAProxy briefly keeps a removed
 * machine at its last weight. If the next response gave equal machines the weight 1, the removed machine would outweigh
 * them, and get most of the traffic.
 */
export const FULL_SRV_WEIGHT = STEP * STEPS_MAX;

/**
 * Divides `recordsMax` records between the regions: one per seat if they all fit, and otherwise in proportion. For
 * example, 16 records for the seats `[30, 10]` give `[12, 4]`. Every array has one number per region, nearest first.
 */
export function recordsBySeats(
  seats: readonly number[],
  recordsMax: number,
  /** The fewest records that each region should get: one per distinct machine weight, so 2 if it has a canary. */
  wantedMinimums: readonly number[] = [],
): number[] {
  // If the wanted minimums do not all fit, they are ignored, and every minimum defaults to 1.
  const minimums = sumOf(wantedMinimums) <= recordsMax ? wantedMinimums : [];
  // Start each region that has seats at its minimum. With more regions than records, the farthest regions get none.
  const counts = seats.map((regionSeats, at) => (regionSeats > 0 && at < recordsMax ? (minimums[at] ?? 1) : 0));
  const countsIfAllFit = seats.map((regionSeats, at) => Math.max(regionSeats, counts[at] ?? 0));
  const total = Math.min(recordsMax, sumOf(countsIfAllFit));
  // Give each remaining record to the most under-represented region (the Sainte-Laguë method).
  for (let given = sumOf(counts); given < total; given++) {
    const seatsPerRecord = seats.map((regionSeats, at) => {
      const count = counts[at] ?? 0;
      return count < regionSeats ? regionSeats / (count + 0.5) : 0;
    });
    const neediestRegion = seatsPerRecord.indexOf(Math.max(...seatsPerRecord));
    counts[neediestRegion] = (counts[neediestRegion] ?? 0) + 1;
  }
  return counts;
}

/**
 * Picks `count` of a region's machines, and returns each machine with its fraction of the region's traffic. Machines of
 * equal weight form a group. Provided that there are at most `count` groups, the picked machines take the traffic of
 * their whole group. A canary with a low weight therefore keeps its share even in an app too large for one response.
 *
 * For example, picking 3 from 99 machines of weight 1 and a canary of weight 0.5 gives the canary 0.5 / 99.5 of the
 * traffic, and two other machines 49.5 / 99.5 each.
 */
export function pickRepresentatives<T extends Weighted>(
  /** The region's machines, in a pseudo-random order that depends on the client. */
  ordered: readonly T[],
  count: number,
): { machine: T; fraction: number }[] {
  // Group the machines by weight, keeping each group's first machine and total weight.
  const groupsByWeight = new Map<number, { readonly first: T; sum: number }>();
  for (const it of ordered) {
    const group = groupsByWeight.get(it.weight) ?? { first: it, sum: 0 };
    group.sum += it.weight;
    groupsByWeight.set(it.weight, group);
  }
  const everyGroupFits = groupsByWeight.size <= count;
  // Guarantee each group a record. With more groups than records, guarantee a record only to the heaviest group.
  // Filling the whole response with the heaviest groups would send every client to the same machines.
  const heaviestFirst = [...groupsByWeight.values()].sort((a, b) => b.sum - a.sum);
  const guaranteedGroups = everyGroupFits ? heaviestFirst : heaviestFirst.slice(0, 1);
  // Fill the remaining records in the client's order.
  const candidates = new Set([...guaranteedGroups.map(({ first }) => first), ...ordered.slice(0, count)]);
  const chosen = [...candidates].slice(0, count);
  // If every group has a record, a group's chosen machines share the group's total weight. Otherwise, each machine has
  // only its own weight.
  const representedWeights = chosen.map(({ weight }) => {
    if (!everyGroupFits) return weight;
    const groupWeight = groupsByWeight.get(weight)?.sum ?? 0;
    return groupWeight / chosen.filter((it) => it.weight === weight).length;
  });
  const total = sumOf(representedWeights);
  return chosen.map((machine, at) => ({ machine, fraction: (representedWeights[at] ?? 0) / total }));
}

/** Scales traffic shares to SRV weights. A weight is never 0, which clients read as "only if nothing else is left". */
export function srvWeights(shares: readonly number[]): number[] {
  const largest = Math.max(...shares);
  return shares.map((share) => STEP * Math.max(1, Math.round((STEPS_MAX * share) / largest)));
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, it) => sum + it, 0);
}
