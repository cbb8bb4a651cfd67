/**
 * Ranks an app's regions for one client (the "caller"), and divides the client's traffic among them. Healthy and near
 * regions come first. A "lost" region, with which the routers have no contact, ranks behind live ones.
 */
import { type Candidate, type Candidates, isOfLostRegion } from "./candidates.js";
import type { KnownApp, ListedRegion, EndpointSelection, Viewpoint } from "./caller-question.js";
import { selectMachines } from "./caller-machines.js";
import { divideTraffic } from "./caller-shares.js";
import { type RankedRegion, rankRegions } from "./ranked-regions.js";

/**
 * Returns the regions in order of preference, each with its machines and its share of the traffic. `placement` says
 * which regions run the app, and `candidates` has their machines, with health already evaluated. `selection` holds the
 * caller's options, and `viewpoint` holds the responding agent's region and settings.
 */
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
    isUnheard: true, // There is no current data from the region itself.
    isUncounted: false, // Its machines are known, so they can be counted.
    nearerThan: [], // Its distance is not compared with that of other regions.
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
