/**
 * Finds out what an endpoint list may be lacking. A proxy drops all its servers when it gets an empty list, but keeps
 * them when the result is `unknown`. `judgeList` chooses between the two with these checks:
 *
 * - Is there a region that may have the app, but has never reported its machines? For example, the global index lists
 *   `shop` in `fra`, and `fra` does not respond.
 * - Has the client's own selection hidden machines, for example by a misspelt region or a strict `max_age`?
 */
import type { Endpoint } from "@patina/endpoints";
import { type Candidates, isListable } from "./candidates.js";
import type { PlacedRegion } from "./placement.js";
import type { Missing } from "./lookup-plan.js";
import { type KnownApp, type Question, requestedRegionNames, type Viewpoint } from "./caller-question.js";

/**
 * Looks for a selected region that may have the app, but has not reported its machines. The result is `known` if the
 * agent can name such a region, and `possible` if the agent does not know all the regions where the app runs.
 */
export function findUnreportedRegion(
  { placement, hasPartialMap }: KnownApp,
  requestedRegions: readonly string[] | undefined,
  viewpoint: Viewpoint,
): "none" | "known" | "possible" {
  const sourceOf = (name: string) => placement.regions.find(({ region }) => region === name)?.source;
  // The source `region` is a current response, and `kept` is a cached one.
  const hasReported = (name: string): boolean => sourceOf(name) === "region" || sourceOf(name) === "kept";
  if (requestedRegions?.every(hasReported) === true) return "none";

  // A report is expected only from the agent's own region, and from regions where the index lists the app. If every
  // region counted, one broken region would make proxies in the whole fleet keep their drained machines.
  const lacksExpectedReport = (name: string): boolean => {
    if (requestedRegions !== undefined && !requestedRegions.includes(name)) return false;
    const isKnownOnlyFromIndex = sourceOf(name) === "index";
    const isUnreportedOwnRegion = name === viewpoint.ownRegion && !hasReported(name);
    return isKnownOnlyFromIndex || isUnreportedOwnRegion;
  };
  const { missing: unansweredRegions, regions: regionsWithApp } = placement;
  if (unansweredRegions.some(({ region }) => lacksExpectedReport(region))) return "known";

  // If the agent's map of apps to regions is incomplete, the app may run anywhere, so `none` is ruled out.
  if (hasPartialMap === true) {
    const knowsUnreportedRegion = regionsWithApp.some(({ region }) => lacksExpectedReport(region));
    return knowsUnreportedRegion ? "known" : "possible";
  }

  // A name in parentheses is a placeholder for regions whose names the agent does not know.
  const lacksUnnamedRegions = unansweredRegions.some(({ region }) => region.startsWith("("));
  return lacksUnnamedRegions ? "possible" : "none";
}

/**
 * What the list is missing because of the caller's selection. If anything is, the result is `unknown` unless the list
 * has a healthy machine. `candidates` has each region's machines, and `endpoints` is the list that was built from them.
 */
export function findOmissions(
  { regions }: KnownApp["placement"],
  candidates: Candidates,
  endpoints: readonly Endpoint[],
  question: Question,
  { places: knownRegions }: Viewpoint,
): Missing[] {
  const requestedRegions = requestedRegionNames(question);
  const isKnown = (name: string): boolean =>
    (knownRegions?.has(name) ?? true) || regions.some((it) => it.region === name);
  // An empty list would take all servers from a proxy whose configuration has a typo.
  if (requestedRegions !== undefined && !requestedRegions.some(isKnown))
    return requestedRegions.map((region) => ({ region, reason: "no region of this name is known here" }));

  const outdated = (question.tooOld ?? []).map(({ region, workers }) => ({
    region,
    reason: `its machines ${workers === undefined ? "" : `on ${workers.join(", ")} `}are older than max_age`,
  }));
  if (endpoints.length > 0) return outdated;

  const truncated = regions
    .filter(({ region }) => requestedRegions?.includes(region) ?? true)
    .filter((it) => mayHideHealthyMachines(it, candidates))
    .map(({ region }) => ({ region, reason: "it has more healthy machines than fit into a response" }));
  return [...outdated, ...truncated];
}

/**
 * A region with too many machines sends the usable ones first, and only counts the rest in `leftOut`. If all that it
 * sent are usable, the rest may include a healthy machine that the caller would have selected.
 */
function mayHideHealthyMachines({ region, instances: sent, leftOut }: PlacedRegion, candidates: Candidates): boolean {
  if (leftOut === undefined) return false;
  const usable = (candidates.get(region) ?? []).filter(isListable);
  return usable.length >= sent.length;
}
