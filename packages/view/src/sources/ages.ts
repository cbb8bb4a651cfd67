/**
 * Computes the age of an app's snapshot, which is the most by which it can be out of date. The age changes while the
 * snapshot stays the same, so this file builds age functions that are called for each request.
 *
 * An app's changes arrive over links (connections to other agents). A link's `Mirror` caches the received data, and
 * knows how long ago the sender last confirmed it.
 */
import type { PlacedRegion } from "@patina/placement";
import type { MirrorEntry, Mirror } from "../link/mirror.js";
import type { FleetPart, RegionPart } from "../wire/messages.js";

type AgeOf = (
  nowMs: number,
  /** The regions that count, by default all. An empty list asks only for the age of the links, and counts them all. */
  wanted?: readonly string[],
  /** Regions whose data is old only because of late workers, which the caller leaves out. Only their links count. */
  linkOnlyRegions?: readonly string[],
) => number;

/** A snapshot is as old as its oldest link, or as its oldest region, such as one that is unreachable. */
export function ageAt(regions: readonly PlacedRegion[], builtAtMs: number, linkAges: readonly AgeOf[]): AgeOf {
  // A region that is known only from the index has no machines that could be out of date.
  const oldRegions = regions.filter(({ ageMs, source }) => ageMs > 0 && source !== "index");
  // With one link and no old region, there is nothing to combine.
  const [onlyLinkAge] = linkAges;
  if (oldRegions.length === 0 && linkAges.length === 1 && onlyLinkAge !== undefined) return onlyLinkAge;
  return (nowMs, wanted, linkOnlyRegions) => {
    let oldestMs = 0;
    for (const { region, ageMs } of oldRegions) {
      if (wanted !== undefined && !wanted.includes(region)) continue;
      if (linkOnlyRegions?.includes(region) === true) continue;
      // A region that was 5 s old when the snapshot was built is 7 s old two seconds later.
      oldestMs = Math.max(oldestMs, Math.ceil(ageMs + nowMs - builtAtMs));
    }
    for (const ageOf of linkAges) oldestMs = Math.max(oldestMs, ageOf(nowMs, wanted));
    return oldestMs;
  };
}

/**
 * The age of an app on a link to one region. This is a separate function because a closure in the caller would retain
 * all the caller's variables for as long as the app is subscribed.
 */
export function regionAgeOf(
  mirror: Mirror<RegionPart>,
  entry: Readonly<MirrorEntry<RegionPart>>,
  region: string,
): AgeOf {
  return (nowMs, wanted) => (countsLinkTo(region, wanted) ? mirror.ageMs(entry, nowMs) : 0);
}

/**
 * The age of an app on a worker's link to a router. If the router's link to a region is slow, only that region is
 * older.
 */
export function fleetAgeOf(mirror: Mirror<FleetPart>, entry: Readonly<MirrorEntry<FleetPart>>): AgeOf {
  return (nowMs, wanted) => {
    const regions = entry.part?.regions ?? [];
    if (regions.length === 0) return mirror.ageMs(entry, nowMs);
    let hasWantedRegion = false;
    let extraLagMs = 0;
    for (const { region } of regions) {
      if (!countsLinkTo(region, wanted)) continue;
      hasWantedRegion = true;
      extraLagMs = Math.max(extraLagMs, mirror.slowerMs(region));
    }
    // If the app runs only in unwanted regions, the link's age is irrelevant.
    return hasWantedRegion ? mirror.ageMs(entry, nowMs) + extraLagMs : 0;
  };
}

function countsLinkTo(region: string, wanted: readonly string[] | undefined): boolean {
  if (wanted === undefined) return true;
  const asksForAllLinks = wanted.length === 0;
  return asksForAllLinks || wanted.includes(region);
}

/** The region as it is `byMs` later. An age of 0 marks a region that is current, which does not age with the clock. */
export function aged<T extends PlacedRegion>(region: T, byMs: number): T {
  return region.ageMs === 0 ? region : { ...region, ageMs: Math.ceil(region.ageMs + byMs) };
}
