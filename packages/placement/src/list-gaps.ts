/**
 * Finds out what an endpoint list may be lacking. A proxy drops all its servers when it gets an empty list, but keeps
 * them when the result is `unknown`. `judgeList` uses these two checks to choose between those results.
 */
import type { Endpoint } from "@patina/endpoints";
import type { Candidates } from "./candidates.js";
import type { Missing } from "./lookup-plan.js";
import { type KnownApp, type Question, requestedRegionNames, type Viewpoint } from "./caller-question.js";
import { misspeltRegions, outdatedRegions, truncatedRegions } from "./list-omissions.js";
import { hasReported, owesReport } from "./region-reports.js";

/**
 * Looks for a requested region that may have the app, but has not reported its machines:
 *
 * - `known`: there is one. For example, the global index lists `shop` in `fra`, and `fra` does not respond.
 * - `possible`: there may be one, because the agent does not know all the regions where the app runs.
 */
export function findUnreportedRegion(
  { placement, hasPartialMap }: KnownApp,
  requestedRegions: readonly string[] | undefined,
  { ownRegion }: Viewpoint,
): "none" | "known" | "possible" {
  // A region can be in both lists, because `regionsWithApp` includes those known only from the index or from a cache.
  const { missing: unansweredRegions, regions: regionsWithApp } = placement;
  // Nothing is lacking if the client named its regions, and each has sent its machines, now or in a cached response.
  if (requestedRegions?.every((name) => hasReported(name, regionsWithApp)) === true) return "none";

  // A region owes a report if its machines are unknown, although the index lists the app there or it is the agent's
  // own. Other regions are ignored, or one broken region would make proxies everywhere keep their drained machines.
  const isRequestedAndOwesReport = ({ region }: { readonly region: string }): boolean => {
    const isRequested = requestedRegions?.includes(region) ?? true;
    return isRequested && owesReport(region, regionsWithApp, ownRegion);
  };
  if (unansweredRegions.some(isRequestedAndOwesReport)) return "known";

  // If the agent has only part of the index, the app may run anywhere, so a gap is at least `possible`. It is `known`
  // if that part already shows a region that owes a report.
  if (hasPartialMap === true) return regionsWithApp.some(isRequestedAndOwesReport) ? "known" : "possible";

  // A name in parentheses is a placeholder for regions whose names the agent does not know.
  const lacksUnnamedRegions = unansweredRegions.some(({ region }) => region.startsWith("("));
  return lacksUnnamedRegions ? "possible" : "none";
}

/**
 * Finds the regions whose machines are hidden by a misspelt name, a strict `max_age` or a truncated response.
 * `candidates` has each region's machines, and `endpoints` has those that the client's `question` selects.
 */
export function findOmissions(
  { regions }: KnownApp["placement"],
  candidates: Candidates,
  endpoints: readonly Endpoint[],
  question: Question,
  agent: Viewpoint,
): Missing[] {
  const requestedRegions = requestedRegionNames(question);
  // An empty list would take all servers from a proxy whose configuration has a typo.
  const misspelt = misspeltRegions(requestedRegions, regions, agent);
  if (misspelt !== undefined) return misspelt;

  const outdated = outdatedRegions(question.tooOld ?? []);
  if (endpoints.length > 0) return outdated;
  // The list is empty, but the machines that a truncated response left out might have matched.
  return [...outdated, ...truncatedRegions(requestedRegions, regions, candidates)];
}
