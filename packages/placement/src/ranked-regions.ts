/**
 * Sorts the regions that run an app for one client, and describes each for the calculation of traffic shares. Near
 * regions come first, except that a "lost" region, with which the routers have no contact, ranks behind live ones.
 */
import type { SteeredRegion } from "@patina/endpoints";
import type { KnownApp, EndpointSelection, Viewpoint } from "./caller-question.js";
import type { Candidate } from "./candidates.js";
import { contactIn, distanceTo, type Location, nearestFirst } from "./near.js";
import type { PlacedRegion } from "./placement.js";

export type RankedRegion = Omit<SteeredRegion, "machines"> & { readonly machines: readonly Candidate[] };

/** `question` holds the client's options, and `viewpoint` the responding agent's region and the regions' locations. */
export function rankRegions(
  placement: KnownApp["placement"],
  question: EndpointSelection,
  viewpoint: Viewpoint,
  machinesOf: (region: string) => readonly Candidate[],
): RankedRegion[] {
  const { near = viewpoint.ownRegion } = question;
  const locationOf = (region: string): Location | undefined => viewpoint.places?.get(region);
  const ranked = nearestFirst(placement.regions, near, locationOf);
  const distances = ranked.map(({ region }) => distanceTo(region, near, locationOf));
  return ranked.map((placed, position) => ({
    region: placed.region,
    contact: contactIn(placed), // Whether the region is lost, or only just back.
    isMinority: placed.minority === true, // The region has lost most of its agents.
    out: placed.out, // What the region reports as out of service, such as unreachable workers.
    isUnheard: lacksCurrentData(placed, placement),
    isUncounted: servesWithUnknownMachines(placed),
    nearerThan: fartherRegionsBefore(position, ranked, distances),
    machines: machinesOf(placed.region),
  }));
}

function lacksCurrentData({ region, grade }: PlacedRegion, { missing }: KnownApp["placement"]): boolean {
  return grade === "stale" || grade === "expired" || missing.some((it) => it.region === region);
}

/** The routers' global index says whether a region serves the app, but names no machines. */
function servesWithUnknownMachines(placed: PlacedRegion): boolean {
  return placed.source === "index" && placed.class === "serving";
}

/**
 * The regions that rank before the one at `position` although they are farther from the caller. For a caller in a
 * lost `fra`, these are the live regions, over which `fra`'s traffic may have to be spread.
 */
function fartherRegionsBefore(
  position: number,
  ranked: readonly PlacedRegion[],
  distances: readonly number[],
): string[] {
  const distance = distances[position] ?? 0;
  const fartherByRoundTrip = ranked[position]?.nearerThan ?? [];
  const farther = ranked.slice(0, position).filter((other, otherPosition) => {
    // As when sorting, the router's round-trip times break ties between equal distances.
    if (distance === distances[otherPosition]) return fartherByRoundTrip.includes(other.region);
    return distance < (distances[otherPosition] ?? 0);
  });
  return farther.map(({ region }) => region);
}
