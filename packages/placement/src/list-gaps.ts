/**
 * Finds two kinds of gap in an endpoint list: regions that have not reported their machines, and regions whose machines
 * were omitted. Gaps matter because a proxy drops all its servers when it gets an empty list. If a gap could explain
 * the empty list, the proxy should get the result `unknown` instead, and keep its servers.
 */
import type { Endpoint } from "@patina/endpoints";
import type { Candidates } from "./candidates.js";
import type { Missing } from "./lookup-plan.js";
import { type KnownApp, type EndpointSelection, requestedRegionNames, type Viewpoint } from "./caller-question.js";
import { misspeltRegions, outdatedRegions, truncatedRegions } from "./list-omissions.js";
import { hasReported, owesReport } from "./region-reports.js";

/**
 * Returns whether a requested region may have the app, but has not reported its machines:
 *
 * - `known`: such a region exists. For example, the global index lists `shop` in fra, and fra does not respond.
 * - `possible`: such a region may exist, because the agent does not know all the regions where the app runs.
 * - `none`: no report is missing.
 */
export function findUnreportedRegion(
  { placement, hasPartialMap }: KnownApp,
  requestedRegions: readonly string[] | undefined,
  { ownRegion }: Viewpoint,
): "none" | "known" | "possible" {
  // An unanswered region is also in `regionsWithApp` if the index or a cache shows that the region has the app.
  const { missing: unansweredRegions, regions: regionsWithApp } = placement;
  // Nothing is lacking if the client named its regions, and each has sent its machines, now or in a cached response.
  if (requestedRegions?.every((name) => hasReported(name, regionsWithApp)) === true) return "none";

  // A region "owes a report" if its machines are unknown, and it is either listed in the index for this app or is the
  // agent's own region. If every unanswered region counted, one broken region would turn every app's empty list into
  // `unknown`, and proxies everywhere would keep their drained machines.
  const isRequestedAndOwesReport = ({ region }: { readonly region: string }): boolean => {
    const isRequested = requestedRegions?.includes(region) ?? true;
    return isRequested && owesReport(region, regionsWithApp, ownRegion);
  };
  if (unansweredRegions.some(isRequestedAndOwesReport)) return "known";

  // If the agent has only part of the index, the app may run anywhere, so a gap is at least `possible`. The gap is
  // `known` if the agent's part of the index already lists a region that owes a report.
  if (hasPartialMap === true) return regionsWithApp.some(isRequestedAndOwesReport) ? "known" : "possible";

  // A name in parentheses, such as "(all others)", stands for regions whose names the agent does not know.
  const lacksUnnamedRegions = unansweredRegions.some(({ region }) => region.startsWith("("));
  return lacksUnnamedRegions ? "possible" : "none";
}

/**
 * Finds the regions whose machines are hidden by a misspelt name, a strict `max_age` or a truncated response.
 * `candidates` has each region's machines, and `endpoints` has those that match the client's `selection`.
 */
export function findOmissions(
  { regions }: KnownApp["placement"],
  candidates: Candidates,
  endpoints: readonly Endpoint[],
  selection: EndpointSelection,
  agent: Viewpoint,
): Missing[] {
  const requestedRegions = requestedRegionNames(selection);
  // Report a misspelt region name. Otherwise, a typo in a proxy's configuration would empty that proxy's list.
  const misspelt = misspeltRegions(requestedRegions, regions, agent);
  if (misspelt !== undefined) return misspelt;

  const outdated = outdatedRegions(selection.tooOld ?? []);
  if (endpoints.length > 0) return outdated;
  // The list is empty, but the machines that a truncated response left out might have matched.
  return [...outdated, ...truncatedRegions(requestedRegions, regions, candidates)];
}
