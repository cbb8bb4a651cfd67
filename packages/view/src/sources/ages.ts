/**
 * Computes how far out of date an app may be after it has arrived over a link (a connection to another agent). The
 * link's `Mirror` caches the app, and knows how long ago the sender last confirmed it. That age changes while the app
 * stays the same, so this file builds functions that are called for each request.
 */
import type { PlacedRegion } from "@patina/placement";
import type { MirrorEntry, Mirror } from "../link/mirror.js";
import type { FleetPart, RegionPart } from "../wire/messages.js";

/** The age in milliseconds. A request may name `wanted` regions, and a link that carries none of them has the age 0. */
export type LinkAge = (nowMs: number, wanted?: readonly string[]) => number;

/**
 * The age of an app on a link to one region. This is a separate function because a closure in the caller would retain
 * all the caller's variables for as long as the app is subscribed.
 */
export function regionAgeOf(
  mirror: Mirror<RegionPart>,
  entry: Readonly<MirrorEntry<RegionPart>>,
  region: string,
): LinkAge {
  return (nowMs, wanted) => (isWanted(region, wanted) ? mirror.ageMs(entry, nowMs) : 0);
}

/**
 * The age of an app on a worker's link to a router, which carries many regions. If that link is 1 s behind, and the
 * router's own link to syd adds 3 s, the app is 4 s old for a request that wants syd, and otherwise 1 s.
 */
export function fleetAgeOf(mirror: Mirror<FleetPart>, entry: Readonly<MirrorEntry<FleetPart>>): LinkAge {
  return (nowMs, wanted) => {
    const appRegions = entry.part?.regions ?? [];
    if (appRegions.length === 0) return mirror.ageMs(entry, nowMs);
    let hasWantedRegion = false;
    let extraLagMs = 0;
    for (const { region } of appRegions) {
      if (!isWanted(region, wanted)) continue;
      hasWantedRegion = true;
      extraLagMs = Math.max(extraLagMs, mirror.slowerMs(region));
    }
    // If the app runs only in unwanted regions, the link's age is irrelevant.
    return hasWantedRegion ? mirror.ageMs(entry, nowMs) + extraLagMs : 0;
  };
}

function isWanted(region: string, wanted: readonly string[] | undefined): boolean {
  const namesNoRegions = wanted === undefined || wanted.length === 0;
  return namesNoRegions || wanted.includes(region);
}

/** The region as it is `byMs` later. An age of 0 marks a region that is current, which does not age with the clock. */
export function aged<T extends PlacedRegion>(region: T, byMs: number): T {
  return region.ageMs === 0 ? region : { ...region, ageMs: Math.ceil(region.ageMs + byMs) };
}
