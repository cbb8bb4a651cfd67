/**
 * Ranks an app's regions for one client (the "caller"), and divides the client's traffic among them. Healthy and near
 * regions come first. A "lost" region, with which the routers have no contact, ranks behind live ones.
 */
import { type Candidate, type Candidates, isOfLostRegion } from "./candidates.js";
import type { KnownApp, ListedRegion, Question, Viewpoint } from "./caller-question.js";
import { selectMachines } from "./caller-machines.js";
import { divideTraffic } from "./caller-shares.js";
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
  return divideTraffic(regions, question, viewpoint.rules);
}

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
 * If all regions are lost, the one with the most recent contact stays in use, and must come first even if it is farther
 * away. It is the only one whose machines are not marked as lost.
 */
function withUnusedLostRegionsLast(regions: RankedRegion[], candidates: Candidates): RankedRegion[] {
  const isMarkedLost = ({ region }: RankedRegion): boolean => candidates.get(region)?.some(isOfLostRegion) ?? false;
  return regions.sort((a, b) => Number(isMarkedLost(a)) - Number(isMarkedLost(b)));
}
