/**
 * Ranks an app's regions for one client (the "caller"), and divides the client's traffic among them. Healthy and near
 * regions come first. A "lost" region, with which the routers have no contact, ranks behind live ones.
 */
import { type EndpointRules, canFailOpen, sharesOf } from "@patina/endpoints";
import { type Candidate, type Candidates, isOfLostRegion } from "./candidates.js";
import type { KnownApp, ListedRegion, Question, Viewpoint } from "./caller-question.js";
import { type RankedRegion, rankRegions } from "./ranked-regions.js";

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
  const machinesOf = (region: string) => selectMachines(region, candidates.get(region) ?? [], question);
  const ranked = rankRegions(placement, question, viewpoint, machinesOf);
  // After a machine has moved from iad to syd, iad can report it as being in syd before the placement includes syd.
  const moveDestinations = [...candidates.keys()]
    .filter((region) => !ranked.some((it) => it.region === region))
    .map((region) => regionWithoutOwnReport(region, machinesOf(region)));
  const regions = withUnusedLostRegionsLast([...ranked, ...moveDestinations], candidates);
  return withShares(regions, question, viewpoint.rules);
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

function regionWithoutOwnReport(region: string, machines: readonly Candidate[]): RankedRegion {
  return { region, isUnheard: true, isUncounted: false, nearerThan: [], machines };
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
 * Keeps the regions that the caller asks for, and adds their shares of the traffic, counted in `seats`. With `spills`,
 * a region whose machines are mostly unhealthy shares its traffic with the next nearest regions.
 */
function withShares(
  all: readonly RankedRegion[],
  question: Question,
  { spills = false }: EndpointRules,
): ListedRegion[] {
  const firstWithTraffic = () => sharesOf(all, spills).find(({ seats }) => seats > 0)?.region;
  // The caller may ask for only the first region that gets traffic, for a list of regions, or by default for all.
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
