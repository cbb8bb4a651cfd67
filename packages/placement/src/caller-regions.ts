/**
 * Ranks an app's regions for one client, selects their machines by the client's tags and `max_age`, and divides the
 * client's traffic among them. Healthy and near regions come first.
 */
import { canFailOpen, type EndpointRules, sharesOf, type SteeredRegion } from "@patina/endpoints";
import type { EndpointSelection, KnownApp, ListedRegion, Viewpoint } from "./caller-question.ts";
import { type Candidate, type Candidates, isOfLostRegion } from "./candidates.ts";
import { contactIn, distanceTo, type Location, nearestFirst } from "./near.ts";
import type { PlacedRegion } from "./placement.ts";

/** Returns the regions in order of preference, each with its machines and its share of the traffic. */
export function listRegions(
  placement: KnownApp["placement"],
  candidates: Candidates,
  selection: EndpointSelection,
  viewpoint: Viewpoint,
): ListedRegion[] {
  const machinesOf = (region: string) => selectMachines(region, candidates.get(region) ?? [], selection);
  const ranked = rankRegions(placement, selection, viewpoint, machinesOf);
  // Just after a machine has moved from iad to syd, iad can report the machine as running in syd, although the
  // placement does not include syd yet. syd then has a candidate, but is not in `ranked`.
  const moveDestinations = [...candidates.keys()]
    .filter((region) => !ranked.some((it) => it.region === region))
    .map((region) => regionWithoutOwnReport(region, machinesOf(region)));
  const regions = withUnusedLostRegionsLast([...ranked, ...moveDestinations], candidates);
  return divideTraffic(regions, selection, viewpoint.rules);
}

/** Describes a region whose machines are known only from another region's report of a move. */
function regionWithoutOwnReport(region: string, machines: readonly Candidate[]): RankedRegion {
  return {
    region,
    isUnheard: true,
    isUncounted: false,
    nearerThan: [],
    machines,
  };
}

/**
 * Corrects the ranking for the case that all regions are lost. Suppose that the routers lose the nearby iad, and later
 * fra. fra had the most recent contact, so it stays in use, and only iad's machines are marked as lost. Sorting by that
 * mark puts fra first, although iad is nearer.
 */
function withUnusedLostRegionsLast(regions: RankedRegion[], candidates: Candidates): RankedRegion[] {
  const isMarkedLost = ({ region }: RankedRegion): boolean => candidates.get(region)?.some(isOfLostRegion) ?? false;
  return regions.sort((a, b) => Number(isMarkedLost(a)) - Number(isMarkedLost(b)));
}

type RankedRegion = Omit<SteeredRegion, "machines"> & { readonly machines: readonly Candidate[] };

function rankRegions(
  placement: KnownApp["placement"],
  selection: EndpointSelection,
  viewpoint: Viewpoint,
  machinesOf: (region: string) => readonly Candidate[],
): RankedRegion[] {
  const { near = viewpoint.ownRegion } = selection;
  const locationOf = (region: string): Location | undefined => viewpoint.places?.get(region);
  const ranked = nearestFirst(placement.regions, near, locationOf);
  const distances = ranked.map(({ region }) => distanceTo(region, near, locationOf));
  return ranked.map((placed, position) => ({
    region: placed.region,
    contact: contactIn(placed),
    isMinority: placed.minority === true,
    out: placed.out,
    isUnheard: lacksCurrentData(placed, placement),
    isUncounted: servesWithUnknownMachines(placed),
    nearerThan: fartherRegionsBefore(position, ranked, distances),
    machines: machinesOf(placed.region),
  }));
}

function lacksCurrentData({ region, grade }: PlacedRegion, { missing }: KnownApp["placement"]): boolean {
  return grade === "stale" || grade === "expired" || missing.some((it) => it.region === region);
}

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

function selectMachines(
  region: string,
  machines: readonly Candidate[],
  { tags = [], tooOld }: EndpointSelection,
): readonly Candidate[] {
  const tagged = tags.length === 0 ? machines : machines.filter((it) => hasAllTags(it, tags));
  const outdated = tooOld?.find((it) => it.region === region);
  if (outdated === undefined) return tagged;
  const isOutdated = ({ worker = "" }: Candidate): boolean => outdated.workers?.includes(worker) ?? true;
  // Such a machine gets no traffic, but is kept, because it still counts towards its region's capacity.
  return tagged.map((it) => (isOutdated(it) ? { ...it, isUsed: false, isTooOld: true } : it));
}

function hasAllTags({ endpoint }: Candidate, lowerCaseTags: readonly string[]): boolean {
  return lowerCaseTags.every((wanted) => endpoint.tags?.some((tag) => tag.toLowerCase() === wanted) === true);
}

function divideTraffic(
  ranked: readonly RankedRegion[],
  selection: EndpointSelection,
  { spills = false }: EndpointRules,
): ListedRegion[] {
  const regions = requestedRegions(ranked, selection.regions, spills);
  const shares = sharesOf(regions, spills); // One for each region, in the same order.
  return shares.map((share, index) => Object.assign(groupMachines(regions[index]?.machines ?? []), share));
}

/** Returns the regions that the client wants: all regions, the named regions, or the first that would get traffic. */
function requestedRegions(
  ranked: readonly RankedRegion[],
  requested: EndpointSelection["regions"],
  spills: boolean,
): readonly RankedRegion[] {
  if (requested === undefined || requested === "all") return ranked;
  if (requested !== "first") return ranked.filter(({ region }) => requested.includes(region));
  const firstWithTraffic = sharesOf(ranked, spills).find(({ seats }) => seats > 0);
  const chosen = firstWithTraffic?.region ?? ranked[0]?.region;
  return ranked.filter(({ region }) => region === chosen);
}

function groupMachines(machines: readonly Candidate[]): Pick<ListedRegion, "used" | "lost" | "silent" | "demoted"> {
  const unused = machines.filter(({ isStarted, isUsed, isTooOld }) => isStarted && !isUsed && isTooOld !== true);
  return {
    used: machines.filter(({ isUsed }) => isUsed).map(({ endpoint }) => endpoint),
    lost: unused.filter(isOfLostRegion).map(({ endpoint }) => endpoint),
    silent: unused.filter(({ reason }) => canFailOpen(reason)).map(({ endpoint }) => endpoint),
    demoted: unused.filter(({ reason }) => reason === "unconfirmed").map(({ endpoint }) => endpoint),
  };
}
