/**
 * Ranks an app's regions for one client (the "caller"), and divides the client's traffic among them. Healthy and near
 * regions come first. A "lost" region, with which the routers have no contact, ranks behind live ones.
 */
import { type EndpointRules, canFailOpen, sharesOf, type SteeredRegion } from "@patina/endpoints";
import { type Candidate, type Candidates, isOfLostRegion } from "./candidates.js";
import type { PlacedRegion } from "./placement.js";
import { contactIn, distanceTo, type Location, nearestFirst } from "./near.js";
import type { KnownApp, ListedRegion, Question, Viewpoint } from "./caller-question.js";

type RankedRegion = Omit<SteeredRegion, "machines"> & { readonly machines: readonly Candidate[] };

/**
 * `placement` says which regions run the app, and `candidates` has their machines, with their health already evaluated.
 * `question` holds the caller's options, and `viewpoint` the responding agent's region and settings.
 */
export function listRegions(
  placement: KnownApp["placement"],
  candidates: Candidates,
  question: Question,
  viewpoint: Viewpoint,
): ListedRegion[] {
  const ranked = rankRegions(placement, candidates, question, viewpoint);
  return withShares(ranked, question, viewpoint.rules);
}

/** Sorts the regions, and keeps the machines that have the caller's tags. */
function rankRegions(
  placement: KnownApp["placement"],
  candidates: Candidates,
  question: Question,
  viewpoint: Viewpoint,
): RankedRegion[] {
  const { near = viewpoint.ownRegion } = question;
  const locationOf = (region: string): Location | undefined => viewpoint.places?.get(region);
  const ranked = nearestFirst(placement.regions, near, locationOf);
  const distances = ranked.map(({ region }) => distanceTo(region, near, locationOf));
  const machinesOf = (region: string) => selectMachines(region, candidates.get(region) ?? [], question);
  const reported = ranked.map((placed, position) => {
    const { region } = placed;
    return {
      region,
      contact: contactIn(placed),
      isMinority: placed.minority === true, // The region has lost most of its agents.
      out: placed.out, // Set if the region is out of service.
      isUnheard: lacksCurrentData(placed, placement),
      isUncounted: servesWithUnknownMachines(placed),
      nearerThan: fartherRegionsBefore(position, ranked, distances),
      machines: machinesOf(region),
    };
  });
  // After a machine has moved from iad to syd, iad can report it as being in syd before the placement includes syd.
  const moveDestinations = [...candidates.keys()]
    .filter((region) => !ranked.some((it) => it.region === region))
    .map((region) => ({ region, isUnheard: true, isUncounted: false, nearerThan: [], machines: machinesOf(region) }));
  return withUnusedLostRegionsLast([...reported, ...moveDestinations], candidates);
}

function lacksCurrentData({ region, grade }: PlacedRegion, { missing }: KnownApp["placement"]): boolean {
  return grade === "stale" || grade === "expired" || missing.some((it) => it.region === region);
}

/** The routers' global index says whether a region serves the app, but names no machines. */
function servesWithUnknownMachines(placed: PlacedRegion): boolean {
  return placed.source === "index" && placed.class === "serving";
}

/**
 * If all regions are lost, the one with the most recent contact stays in use, and must come first even if it is farther
 * away. It is the only one whose machines are not marked as lost.
 */
function withUnusedLostRegionsLast(regions: RankedRegion[], candidates: Candidates): RankedRegion[] {
  const isMarkedLost = ({ region }: RankedRegion): boolean => candidates.get(region)?.some(isOfLostRegion) ?? false;
  return regions.sort((a, b) => Number(isMarkedLost(a)) - Number(isMarkedLost(b)));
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

/**
 * Filters by tags. A machine whose data is too old is kept but not used, because it still counts towards its region's
 * capacity.
 */
function selectMachines(
  region: string,
  all: readonly Candidate[],
  { tags = [], tooOld }: Question,
): readonly Candidate[] {
  const hasTags = ({ endpoint }: Candidate): boolean =>
    tags.every((wanted) => endpoint.tags?.some((tag) => tag.toLowerCase() === wanted) === true);
  const tagged = tags.length === 0 ? all : all.filter(hasTags);
  // `tooOld` names the data that exceeds the caller's `max_age`. An entry without `workers` covers the whole region.
  const old = tooOld?.find((it) => it.region === region);
  if (old === undefined) return tagged;
  const isOld = ({ worker = "" }: Candidate): boolean => old.workers?.includes(worker) ?? true;
  return tagged.map((it) => (isOld(it) ? { ...it, isUsed: false, isTooOld: true } : it));
}

/**
 * Keeps the regions that the caller asks for, and adds their shares of the traffic, counted in `seats`. With `spills`,
 * a region whose machines are mostly unhealthy shares its traffic with the next nearest regions.
 */
function withShares(
  all: readonly RankedRegion[],
  question: Question,
  { spills = false }: EndpointRules,
): ListedRegion[] {
  const firstWithTraffic = () => sharesOf(all, spills).find(({ seats }) => seats > 0)?.region;
  const names = question.regions === "first" ? [firstWithTraffic() ?? all[0]?.region] : question.regions;
  const regions = names === undefined ? all : all.filter(({ region }) => names.includes(region));
  // `sharesOf` returns one share for each region, in the same order.
  return sharesOf(regions, spills).map((share, index) => {
    const machines = regions[index]?.machines ?? [];
    const unused = machines.filter(({ isStarted, isUsed, isTooOld }) => isStarted && !isUsed && isTooOld !== true);
    return {
      used: machines.filter(({ isUsed }) => isUsed).map(({ endpoint }) => endpoint),
      lost: unused.filter(isOfLostRegion).map(({ endpoint }) => endpoint),
      // The worker or registrar of these machines is unreachable.
      silent: unused.filter(({ reason }) => canFailOpen(reason)).map(({ endpoint }) => endpoint),
      // The worker of these machines is not confirmed to be running.
      demoted: unused.filter(({ reason }) => reason === "unconfirmed").map(({ endpoint }) => endpoint),
      ...share,
    };
  });
}
