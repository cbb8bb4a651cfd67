/**
 * Decides whether a client can rely on an endpoint list. A proxy drops all its servers when it gets an empty list, but
 * keeps them when the result is `unknown`. If the last machine of `shop` has stopped, the list must therefore be empty.
 * If `shop` runs only in fra, and fra has not responded, the result must be `unknown`.
 */
import type { Endpoint } from "@patina/endpoints";
import { type KnownApp, type EndpointSelection, requestedRegionNames, type Viewpoint } from "./caller-question.js";
import { type Candidates, isListable } from "./candidates.js";
import { findOmissions, findUnreportedRegion } from "./list-gaps.js";
import type { Missing } from "./lookup-plan.js";

interface ListVerdict {
  readonly isUnknown: boolean;
  readonly haveAllRegionsReported: boolean;
  /** The regions whose machines are hidden by a misspelt name, a strict `max_age` or a truncated response. */
  readonly omissions: readonly Missing[];
}

/**
 * Decides whether the result is `unknown`, and reports the list's gaps. `candidates` has all of the app's machines by
 * region, and `endpoints` has the machines that the client's `question` selects.
 */
export function judgeList(
  app: KnownApp,
  candidates: Candidates,
  endpoints: readonly Endpoint[],
  question: EndpointSelection,
  agent: Viewpoint,
): ListVerdict {
  const requestedRegions = requestedRegionNames(question);
  // "known" means that a region with the app has not reported its machines. "possible" means that such a region may
  // exist, because this agent does not know all of the app's regions. Otherwise, the value is "none".
  const missingReport = findUnreportedRegion(app, requestedRegions, agent);
  const omissions = findOmissions(app.placement, candidates, endpoints, question, agent);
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
