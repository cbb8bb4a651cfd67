/**
 * Decides whether a client can rely on an endpoint list. A proxy drops all its servers when it gets an empty list, but
 * keeps them when the result is `unknown`. If the last machine of `shop` has stopped, the list must therefore be empty.
 * If `shop` runs only in fra, and fra has not responded, the result must be `unknown`.
 *
 * A list can have two kinds of gap: regions that have not reported their machines, and regions whose machines were
 * omitted.
 */
import type { Endpoint } from "@patina/endpoints";
import {
  type EndpointSelection,
  type KnownApp,
  requestedRegionNames,
  type TooOld,
  type Viewpoint,
} from "./caller-question.ts";
import { type Candidates, isListable } from "./candidates.ts";
import type { Missing } from "./lookup-plan.ts";
import type { PlacedRegion } from "./placement.ts";

interface ListVerdict {
  readonly isUnknown: boolean;
  readonly haveAllRegionsReported: boolean;
  /** The regions whose machines are hidden by a misspelt name, a strict `max_age` or a truncated response. */
  readonly omissions: readonly Missing[];
}

/**
 * Decides whether the result is `unknown`, and reports the list's gaps. `candidates` has all of the app's machines by
 * region, and `endpoints` has the machines that the client's `selection` selects.
 */
export function judgeList(
  app: KnownApp,
  candidates: Candidates,
  endpoints: readonly Endpoint[],
  selection: EndpointSelection,
  agent: Viewpoint,
): ListVerdict {
  const requestedRegions = requestedRegionNames(selection);
  const missingReport = findUnreportedRegion(app, requestedRegions, agent);
  const omissions = findOmissions(app.placement, candidates, endpoints, selection, agent);
  const isServing = hasServingMachine(candidates, requestedRegions);
  const canTrustEmptyList = isEmptyListConclusive(app, missingReport);

  const mayRunOnlyElsewhere = !isServing && !canTrustEmptyList;
  const mayHaveOmittedAllHealthy = omissions.length > 0 && !endpoints.some(({ health }) => health === "passing");
  const isUnknown = app.placement.result === "unknown" || mayRunOnlyElsewhere || mayHaveOmittedAllHealthy;
  return { isUnknown, haveAllRegionsReported: missingReport === "none", omissions };
}

/**
 * Whether any requested region has a machine that could be listed, whatever its tags. Suppose that a database is
 * serving, but no machine has the tag `primary`. A client that asks for that tag must get an empty list, even if a
 * region is unreachable. With `unknown`, the client would keep using the former primary.
 */
function hasServingMachine(candidates: Candidates, requestedRegions: readonly string[] | undefined): boolean {
  return [...candidates].some(
    ([region, machines]) => (requestedRegions?.includes(region) ?? true) && machines.some(isListable),
  );
}

function isEmptyListConclusive(app: KnownApp, missingReport: "none" | "known" | "possible"): boolean {
  if (missingReport === "none") return true;
  if (missingReport === "known") return false;
  // A missing report is always "possible" while the global index is unreachable. Even then, proxies must drop an app's
  // last machine when that machine stops or is drained. So trust the empty list if no other region is expected.
  return app.expectsNoOtherRegion === true;
}

/**
 * Returns whether a requested region may have the app, but has not reported its machines:
 *
 * - `known`: such a region exists. For example, the global index lists `shop` in fra, and fra does not respond.
 * - `possible`: such a region may exist, because the agent does not know all the regions where the app runs.
 * - `none`: no report is missing.
 */
function findUnreportedRegion(
  { placement, hasPartialMap }: KnownApp,
  requestedRegions: readonly string[] | undefined,
  { ownRegion }: Viewpoint,
): "none" | "known" | "possible" {
  const { missing, regions } = placement;
  // Nothing is lacking if the client named its regions, and each has sent its machines, now or in a cached response.
  if (requestedRegions?.every((name) => hasReported(name, regions)) === true) return "none";

  const isRequestedAndOwesReport = ({ region }: { readonly region: string }): boolean => {
    const isRequested = requestedRegions?.includes(region) ?? true;
    return isRequested && owesReport(region, regions, ownRegion);
  };
  if (missing.some(isRequestedAndOwesReport)) return "known";

  // If the agent has only part of the index, the app may run anywhere, so a gap is at least `possible`. The gap is
  // `known` if the agent's part of the index already lists a region that owes a report.
  if (hasPartialMap === true) return regions.some(isRequestedAndOwesReport) ? "known" : "possible";

  // A name in parentheses, such as "(all others)", stands for regions whose names the agent does not know.
  const lacksUnnamedRegions = missing.some(({ region }) => region.startsWith("("));
  return lacksUnnamedRegions ? "possible" : "none";
}

function findOmissions(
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

function hasReported(name: string, regions: readonly PlacedRegion[]): boolean {
  const source = sourceOf(name, regions);
  return source === "region" || source === "kept";
}

/**
 * A report is expected only from the agent's own region, and from regions where the index lists the app. If every
 * region counted, one broken region would turn all empty lists into `unknown`, and proxies would keep drained machines.
 */
function owesReport(name: string, regions: readonly PlacedRegion[], ownRegion: string | undefined): boolean {
  const isKnownOnlyFromIndex = sourceOf(name, regions) === "index";
  const isUnreportedOwnRegion = name === ownRegion && !hasReported(name, regions);
  return isKnownOnlyFromIndex || isUnreportedOwnRegion;
}

function sourceOf(name: string, regions: readonly PlacedRegion[]): PlacedRegion["source"] | undefined {
  return regions.find(({ region }) => region === name)?.source;
}

/** Returns undefined unless every requested region is unknown. Without `places`, any name counts as known. */
function misspeltRegions(
  requested: readonly string[] | undefined,
  regions: readonly PlacedRegion[],
  { places }: Viewpoint,
): Missing[] | undefined {
  const isKnown = (name: string): boolean => (places?.has(name) ?? true) || regions.some((it) => it.region === name);
  if (requested === undefined || requested.some(isKnown)) return undefined;
  return requested.map((region) => ({ region, reason: "no region of this name is known here" }));
}

function outdatedRegions(tooOld: readonly TooOld[]): Missing[] {
  return tooOld.map(({ region, workers }) => ({
    region,
    reason: `its machines ${workers === undefined ? "" : `on ${workers.join(", ")} `}are older than max_age`,
  }));
}

function truncatedRegions(
  requested: readonly string[] | undefined,
  regions: readonly PlacedRegion[],
  candidates: Candidates,
): Missing[] {
  return regions
    .filter(({ region }) => requested?.includes(region) ?? true)
    .filter((it) => mayHideHealthyMachines(it, candidates))
    .map(({ region }) => ({ region, reason: "it has more healthy machines than fit into a response" }));
}

/**
 * A region with too many machines sends the usable ones first, and only counts the rest in `leftOut`. If all that it
 * sent are usable, the rest may include a healthy machine that the caller would have selected.
 */
function mayHideHealthyMachines({ region, instances, leftOut }: PlacedRegion, candidates: Candidates): boolean {
  if (leftOut === undefined) return false;
  const usable = (candidates.get(region) ?? []).filter(isListable);
  return usable.length >= instances.length;
}
