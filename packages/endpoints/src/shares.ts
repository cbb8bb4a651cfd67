/**
 * Splits one client's traffic for an app between regions. Normally the nearest region gets all of it. If that region
 * has less than half of its normal capacity, further regions make up the difference to that half.
 *
 * Capacity is counted in seats, of which each healthy machine offers one. For example, the nearest region has 2 healthy
 * machines out of 10, and gets 2 seats. The next region gets 3, to make up half of 10. Their shares are 40% and 60%.
 */
import type { ListedMachine } from "./judge.js";
import type { Out } from "./out.js";
import { countCapacity } from "./region-capacity.js";
import type { Contact } from "./region-machines.js";

/** A region as one caller sees it. */
export interface SteeredRegion {
  readonly region: string;
  /** `lost` if unreachable, `returning` if only just back, and undefined if live. The first two both count as lost. */
  readonly contact?: Contact | undefined;
  /**
   * Most of the region's agents are unreachable. It spills over regardless of `endpoints.spill`, because its remaining
   * hosts would otherwise get the whole region's traffic.
   */
  readonly isMinority?: boolean;
  /** Only the region's last known machines are available. It may still be live, as when the routers are down. */
  readonly isUnheard: boolean;
  /** The index says that the region serves the app, but its machines are no longer known. */
  readonly isUncounted: boolean;
  /** If a lost `fra` ranks after the more distant `iad`, then `fra` has `nearerThan: ["iad"]`. */
  readonly nearerThan: readonly string[];
  /** What the region reports as out of service. Only its list of long-unreachable workers is read here. */
  readonly out?: Out | undefined;
  /**
   * The machines that the client selects. Their health must be evaluated before they are filtered by tag. Otherwise, a
   * request for the tag `primary` could fail open to an unreachable former primary.
   */
  readonly machines: readonly ListedMachine[];
}

export type ShareReason = keyof typeof SHARE_TEXTS;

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
  readonly passing: number;
  /**
   * The number of distinct addresses among the machines that are meant to serve: healthy, failing a check, or
   * unreachable.
   */
  readonly counted: number;
  readonly seats: number;
  /** From 0 to 1. */
  readonly share: number;
  readonly reason: ShareReason;
}

interface CountedRegion extends SteeredRegion {
  /** How many machines are meant to serve, whether or not they are healthy. */
  readonly size: number;
  readonly healthy: number;
  /** How many of the healthy machines are on workers whose latest rows may be missing. */
  readonly doubtful: number;
  /** How many machines may get traffic. If the app has no healthy ones, this includes those on unreachable workers. */
  readonly usable: number;
}

type Seats = Pick<RegionShare, "seats" | "reason">;

/**
 * `regions` are in the client's order of preference, and so is the result. `spills` is the setting `endpoints.spill`,
 * which lets a live but mostly unhealthy region pass traffic on.
 */
export function sharesOf(regions: readonly SteeredRegion[], spills: boolean): RegionShare[] {
  const countedRegions = regions.map(withCapacity);
  const seatsByRegion = assignSeats(countedRegions, spills);
  const totalSeats = [...seatsByRegion.values()].reduce((sum, { seats }) => sum + seats, 0);
  return countedRegions.map((it) => {
    const { seats, reason } = seatsByRegion.get(it) ?? { seats: 0, reason: whyNoSeats(it) };
    const share = seats === 0 ? 0 : seats / totalSeats;
    // Doubtful machines earn seats, so that doubt about one worker causes no spill, but are not reported as healthy.
    return { region: it.region, passing: it.healthy - it.doubtful, counted: it.size, seats, share, reason };
  });
}

function withCapacity(region: SteeredRegion): CountedRegion {
  // Workers that have been unreachable for over an hour no longer add to the region's normal size.
  const departedWorkers = new Set(region.out?.departed);
  const { used, passing, demoted, counted } = countCapacity(region.machines, departedWorkers);
  return { usable: used, healthy: passing, doubtful: demoted, size: counted, ...region };
}

function assignSeats(regions: readonly CountedRegion[], spills: boolean): Map<CountedRegion, Seats> {
  const [first, ...further] = regions.filter((region) => region.healthy > 0 && !isLost(region));
  if (first === undefined) return failOpen(regions);

  const seatsByRegion = new Map<CountedRegion, Seats>();
  seatsByRegion.set(first, { seats: first.healthy, reason: "nearest" });
  let totalSeats = first.healthy;
  const { normalSize, reason } = normalCapacity(regions, first, spills);
  for (const region of further) {
    if (!isFreshEnough(region, first)) continue;
    const missingSeats = targetTotalSeats(normalSize, region) - totalSeats;
    const seats = Math.min(region.healthy, missingSeats);
    if (seats <= 0) continue;
    seatsByRegion.set(region, { seats, reason });
    totalSeats += seats;
  }
  return seatsByRegion;
}

/** If no live region has a healthy machine, the first region with any usable machine gets all traffic. */
function failOpen(regions: readonly CountedRegion[]): Map<CountedRegion, Seats> {
  const seatsByRegion = new Map<CountedRegion, Seats>();
  const lastResort = regions.find(({ usable }) => usable > 0);
  if (lastResort !== undefined) seatsByRegion.set(lastResort, { seats: lastResort.usable, reason: "last-resort" });
  return seatsByRegion;
}

function isLost({ contact }: SteeredRegion): boolean {
  return contact !== undefined;
}

/** A region normally needs current data to take extra traffic. */
function isFreshEnough(region: SteeredRegion, first: SteeredRegion): boolean {
  const hasCurrentData = !region.isUnheard;
  if (hasCurrentData) return true;
  // While the global index is down, no remote region has current data. The rule is therefore waived if the first region
  // has none either, or a tiny first region would get all of a lost region's traffic.
  return first.isUnheard;
}

/**
 * The total up to which a further region adds seats: half the normal size, scaled by that region's healthy fraction.
 * Equally degraded regions thus send each other no traffic. With 2 of 10 healthy in both, the target is
 * 10 × 2/10 ÷ 2 = 1 seat, and the first region already has 2.
 */
function targetTotalSeats(normalSize: number, { healthy, size }: CountedRegion): number {
  return Math.floor((normalSize * healthy) / size / 2);
}

/**
 * Estimates how many machines would serve the client if nothing had failed: the size of the largest region that is at
 * least as near as `first`. The reason says whether that region is lost, or merely unhealthy.
 */
function normalCapacity(
  regions: readonly CountedRegion[],
  first: CountedRegion,
  spills: boolean,
): { normalSize: number; reason: ShareReason } {
  // A lost region can rank after `first` although it is nearer, which its `nearerThan` then says.
  const firstIndex = regions.indexOf(first);
  const nearby = regions.filter(({ nearerThan }, index) => index <= firstIndex || nearerThan.includes(first.region));
  const lostSize = largestLostSize(nearby.filter(isLost), regions);
  // A live region's normal size counts only if the region may spill over.
  const spillingSize = largestSize(nearby.filter(({ isMinority }) => spills || isMinority === true));
  if (spillingSize > lostSize) return { normalSize: spillingSize, reason: "spill" };
  return { normalSize: lostSize, reason: "for-lost" };
}

/**
 * A lost region of unknown size is assumed to be as large as the app's largest region. Spreading a small region's
 * traffic too widely only costs latency, but sending a large region's traffic to a tiny neighbour takes that neighbour
 * down.
 */
function largestLostSize(lostRegions: readonly CountedRegion[], allRegions: readonly CountedRegion[]): number {
  const isAnySizeUnknown = lostRegions.some(({ isUncounted }) => isUncounted);
  return largestSize(isAnySizeUnknown ? allRegions : lostRegions);
}

function largestSize(regions: readonly CountedRegion[]): number {
  return Math.max(0, ...regions.map(({ size }) => size));
}

function whyNoSeats({ contact, healthy, isUnheard }: CountedRegion): ShareReason {
  if (contact !== undefined) return contact;
  if (healthy === 0) return "none-passes";
  return isUnheard ? "unheard" : "not-needed";
}
