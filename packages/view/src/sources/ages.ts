/**
 * Computes an app's age, which is the most by which our cached copy can be out of date. The app arrives over a link (a
 * connection to another agent), and is cached in the link's `Mirror`. The age changes even while the app stays the
 * same, so this file builds age functions that each request calls.
 */
import type { PlacedRegion } from "@patina/placement";
import type { MirrorEntry, Mirror } from "../link/mirror.ts";
import type { FleetPart, RegionPart } from "../wire/messages.ts";

/**
 * Returns the app's age on one link, or 0 if the link carries none of the regions that the request wants. If `wanted`
 * is undefined or empty, the request wants all regions.
 */
export type LinkAge = (nowMs: number, wanted?: readonly string[]) => number;

/**
 * Builds the age function for a link to one region. Do not inline this: a closure created in the caller would retain
 * all the caller's variables for as long as the app is subscribed.
 */
export function regionAgeFunction(
  mirror: Mirror<RegionPart>,
  entry: Readonly<MirrorEntry<RegionPart>>,
  region: string,
): LinkAge {
  return (nowMs, wanted) => (isWanted(region, wanted) ? mirror.reportedAgeMs(entry, nowMs) : 0);
}

/**
 * Builds the age function for a worker's link to a router, which carries many regions. Suppose that the link is 1 s
 * behind, and the router reports syd as 3 s slower than the other regions. The app is then 4 s old for a request that
 * wants syd, and 1 s old for other requests.
 */
export function fleetAgeFunction(mirror: Mirror<FleetPart>, entry: Readonly<MirrorEntry<FleetPart>>): LinkAge {
  return (nowMs, wanted) => {
    const appRegions = entry.part?.regions ?? [];
    if (appRegions.length === 0) return mirror.ageMs(entry, nowMs);
    let hasWantedRegion = false;
    let extraLagMs = 0;
    for (const { region } of appRegions) {
      if (!isWanted(region, wanted)) continue;
      hasWantedRegion = true;
      extraLagMs = Math.max(extraLagMs, mirror.extraLagMs(region));
    }
    // If the app runs only in unwanted regions, the link's age is irrelevant.
    return hasWantedRegion ? mirror.ageMs(entry, nowMs) + extraLagMs : 0;
  };
}

function isWanted(region: string, wanted: readonly string[] | undefined): boolean {
  const namesNoRegions = wanted === undefined || wanted.length === 0;
  return namesNoRegions || wanted.includes(region);
}

/** Adds `byMs` to a region's age. An age of 0 stays 0, because it means that the region is sending its changes. */
export function withAddedAge<T extends PlacedRegion>(region: T, byMs: number): T {
  return region.ageMs === 0 ? region : { ...region, ageMs: Math.ceil(region.ageMs + byMs) };
}
