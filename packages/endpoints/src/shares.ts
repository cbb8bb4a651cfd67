/**
 * Reports which share of one client's traffic for an app each region gets, and why. Normally the nearest region gets
 * all of it. If that region has lost too many machines, some traffic "spills" to further regions.
 *
 * Traffic is handed out in "seats", each one machine's worth. Suppose that only 2 of iad's 10 machines work. iad gets 2
 * seats, and fra adds 3 to reach half of iad's normal size, so their shares are 40% and 60%. This file counts the
 * machines for that calculation, and converts the resulting seats to shares.
 */
import type { ListedMachine } from "./judge.js";
import type { OutOfService } from "./out.js";
import { currentCapacity, fullSize } from "./region-capacity.js";
import type { Contact } from "./region-machines.js";
import { assignSeats, type Candidate } from "./seats.js";

/** A region as one client sees it. */
export interface SteeredRegion {
  readonly region: string;
  /** `lost` if the region is unreachable, `returning` if it is only just back, and undefined otherwise. */
  readonly contact?: Contact | undefined;
  /** Most of the region's agents are unreachable. */
  readonly isMinority?: boolean;
  /** `machines` may be stale. The region itself may be fine, as when only the global index is down. */
  readonly isUnheard: boolean;
  /** The global index says that the region serves the app, but its machines are no longer known. */
  readonly isUncounted: boolean;
  /** The more distant regions that the client prefers while this region is lost or on standby. */
  readonly nearerThan: readonly string[];
  /** What the region reports as out of service. Only its list of long-unreachable workers is read here. */
  readonly out?: OutOfService | undefined;
  /**
   * The machines that the client selects. Evaluate the app's health first, and only then filter by tag. In the other
   * order, an unreachable former primary could be the only machine with the tag `primary`. The app would seem to have
   * no healthy machine, so the former primary would get traffic as a last resort.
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
  /** The number of healthy machines. Machines that share an address count once. */
  readonly passing: number;
  /** The number of machines that would serve if nothing had failed. */
  readonly counted: number;
  readonly seats: number;
  /** From 0 to 1. */
  readonly share: number;
  readonly reason: ShareReason;
}

/** The input of `assignSeats` for one region, with two more fields for the report. */
interface CountedRegion extends Candidate {
  readonly healthy: number;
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
  const { healthy, capacity, lastResortCapacity } = currentCapacity(region.machines);
  return {
    name: region.region,
    healthy,
    capacity, // The healthy machines, plus those whose worker's latest changes may not have arrived.
    lastResortCapacity, // Also counts unreachable machines, which are tried if no region has a healthy one.
    // The machines that would serve if nothing had failed, except on workers that have been gone for over an hour.
    fullSize: fullSize(region.machines, new Set(region.out?.departed)),
    isSizeUnknown: region.isUncounted,
    isLost: region.contact !== undefined, // A returning region is still treated as lost during its first minute.
    hasStaleData: region.isUnheard,
    // A region that has lost most agents may spill even if the setting is off. Its few remaining hosts would otherwise
    // get the whole region's traffic.
    maySpill: spills || region.isMinority === true,
    overtakenBy: region.nearerThan,
    reasonIfUnused: whyUnused(region, capacity),
  };
}

function whyUnused({ contact, isUnheard }: SteeredRegion, capacity: number): ShareReason {
  if (contact !== undefined) return contact;
  if (capacity === 0) return "none-passes";
  return isUnheard ? "unheard" : "not-needed";
}
