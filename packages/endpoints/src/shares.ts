/**
 * Splits one client's traffic for an app between regions. Normally the nearest region gets all of it, but traffic can
 * spill over to further regions if that region is lost or mostly unhealthy.
 *
 * Each region gets a number of capacity slots (`seats`), and its share is its fraction of all slots. Its healthy
 * machines divide that share by weight. The first region gets one slot per healthy machine. Further regions get slots
 * only until the total reaches half the number of machines that the client would normally have.
 *
 * For example, the nearest region has 2 healthy machines out of 10, and the next has 10 out of 10. The nearest gets 2
 * slots, and the next gets 3 to make up half of 10. Their shares are 40% and 60%.
 */
import type { ListedMachine } from "./judge.js";
import type { Out } from "./out.js";
import { countCapacity, type RegionCapacity } from "./region-capacity.js";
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
  /** The regions that rank before this one although they are farther away. */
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

/**
 * A region with its numbers of machines:
 * - `counted` are meant to serve, and make up the region's normal size.
 * - `passing` are healthy. They include the `demoted` ones, whose workers' latest rows may be missing.
 * - `used` may get traffic. If the app has no healthy machine, they include those on unreachable workers.
 */
type CountedRegion = SteeredRegion & RegionCapacity;
type Slots = Pick<RegionShare, "seats" | "reason">;

/**
 * `regions` are in the client's order of preference, and so is the result. `spills` is the setting `endpoints.spill`,
 * which lets a live but mostly unhealthy region pass traffic on.
 */
export function sharesOf(regions: readonly SteeredRegion[], spills: boolean): RegionShare[] {
  const countedRegions = regions.map(withCapacity);
  const slotsByRegion = assignSlots(countedRegions, spills);
  const totalSeats = [...slotsByRegion.values()].reduce((sum, { seats }) => sum + seats, 0);
  return countedRegions.map((it) => {
    const { seats, reason } = slotsByRegion.get(it) ?? { seats: 0, reason: whyNoSlots(it) };
    const share = seats === 0 ? 0 : seats / totalSeats;
    // Demoted machines earn slots, so that doubt about one worker causes no spill, but are not reported as healthy.
    return { region: it.region, passing: it.passing - it.demoted, counted: it.counted, seats, share, reason };
  });
}

function withCapacity(region: SteeredRegion): CountedRegion {
  // Workers that have been unreachable for over an hour no longer add to the region's normal size.
  const departedWorkers = new Set(region.out?.departed);
  const { used, passing, demoted, counted } = countCapacity(region.machines, departedWorkers);
  return { used, passing, demoted, counted, ...region };
}

function assignSlots(regions: readonly CountedRegion[], spills: boolean): Map<CountedRegion, Slots> {
  const slotsByRegion = new Map<CountedRegion, Slots>();
  const [first, ...further] = regions.filter((region) => region.passing > 0 && !isLost(region));
  if (first === undefined) {
    // No live region has a healthy machine, so the first region with any usable machine gets all traffic.
    const lastResort = regions.find(({ used }) => used > 0);
    if (lastResort !== undefined) slotsByRegion.set(lastResort, { seats: lastResort.used, reason: "last-resort" });
    return slotsByRegion;
  }

  slotsByRegion.set(first, { seats: first.passing, reason: "nearest" });
  let totalSeats = first.passing;
  const { normalSize, reason } = normalCapacity(regions, first, spills);
  for (const region of further) {
    if (!isFreshEnough(region, first)) continue;
    const missingSeats = targetTotalSeats(normalSize, region) - totalSeats;
    const seats = Math.min(region.passing, missingSeats);
    if (seats <= 0) continue;
    slotsByRegion.set(region, { seats, reason });
    totalSeats += seats;
  }
  return slotsByRegion;
}

function isLost({ contact }: SteeredRegion): boolean {
  return contact !== undefined;
}

/**
 * A region needs current data to take extra traffic, unless the first region has none either. While the global index
 * is down, no remote region has current data, and a tiny first region must not then get all of a lost region's traffic.
 */
function isFreshEnough(region: SteeredRegion, first: SteeredRegion): boolean {
  return !region.isUnheard || first.isUnheard;
}

/**
 * The total up to which a further region adds slots: half the normal size, scaled by that region's healthy fraction.
 * Equally degraded regions thus send each other no traffic. With 2 of 10 healthy in both, the target is
 * 10 × 2/10 ÷ 2 = 1 slot, and the first region already has 2.
 */
function targetTotalSeats(normalSize: number, { passing: healthy, counted: size }: CountedRegion): number {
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
  const firstIndex = regions.indexOf(first);
  const nearby = regions.filter(({ nearerThan }, index) => index <= firstIndex || nearerThan.includes(first.region));
  const lost = nearby.filter(isLost);
  // A lost region of unknown size is assumed to be as large as the app's largest region. Spreading a small region's
  // traffic too widely only costs latency, but sending a large region's traffic to a tiny neighbour takes that
  // neighbour down.
  const isLostSizeUnknown = lost.some(({ isUncounted }) => isUncounted);
  const lostSize = largestSize(isLostSizeUnknown ? regions : lost);
  // A live region's normal size counts only if the region may spill over.
  const spillingSize = largestSize(nearby.filter(({ isMinority }) => spills || isMinority === true));
  if (spillingSize > lostSize) return { normalSize: spillingSize, reason: "spill" };
  return { normalSize: lostSize, reason: "for-lost" };
}

function largestSize(regions: readonly CountedRegion[]): number {
  return Math.max(0, ...regions.map(({ counted }) => counted));
}

function whyNoSlots({ contact, passing, isUnheard }: CountedRegion): ShareReason {
  if (contact !== undefined) return contact;
  if (passing === 0) return "none-passes";
  return isUnheard ? "unheard" : "not-needed";
}
