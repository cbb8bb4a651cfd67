/**
 * Computes the age of an app's snapshot, which is the most by which it can be out of date. The age changes while the
 * snapshot stays the same, so this file builds functions that are called for each request. The age is the greater of:
 *
 * - The age of the links, the connections over which the app's changes arrive. A link's `Mirror` holds the received
 *   data, which is as old as the sender's last confirmation.
 * - The age of the regions whose data was already old when the snapshot was built, for example because they are
 *   unreachable. A region that was 5 s old then is 7 s old two seconds later.
 */
import type { PlacedRegion } from "@patina/placement";
import type { MirrorEntry, Mirror } from "../link/mirror.js";
import type { Composed } from "../app-snapshot.js";
import type { FleetPart, RegionPart } from "../wire/messages.js";

/** A function `(nowMs, wanted, linkOnlyRegions) => ageMs`. `wanted` lists the regions that count, by default all. */
type AgeOf = Composed["ageMs"];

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
  return wanted === undefined || asksForLinksOnly(wanted) || wanted.includes(region);
}

/** A caller passes an empty list to get the age of all links, without that of any region's data. */
function asksForLinksOnly(wanted: readonly string[]): boolean {
  return wanted.length === 0;
}

/**
 * Returns the age function of a whole snapshot, which was built at `builtAtMs`. `linkAges` has the age functions of the
 * links that are sending changes.
 */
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
      // A region's data can be old merely because some workers' changes are late. A caller that leaves out those
      // workers lists the region here, so that only its link counts.
      if (linkOnlyRegions?.includes(region) === true) continue;
      oldestMs = Math.max(oldestMs, Math.ceil(ageMs + nowMs - builtAtMs));
    }
    for (const ageOf of linkAges) oldestMs = Math.max(oldestMs, ageOf(nowMs, wanted));
    return oldestMs;
  };
}

/** The region as it is `byMs` later. An age of 0 marks a region that is current, which does not age with the clock. */
export function aged<T extends PlacedRegion>(region: T, byMs: number): T {
  return region.ageMs === 0 ? region : { ...region, ageMs: Math.ceil(region.ageMs + byMs) };
}
