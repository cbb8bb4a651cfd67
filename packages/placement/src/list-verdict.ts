/**
 * Decides whether a client can rely on an endpoint list. A proxy drops all its servers when it gets an empty list, but
 * keeps them when the result is `unknown`. If the last machine of `shop` has stopped, the list must therefore be empty.
 * If `shop` runs only in fra, and fra has not responded, the result must be `unknown`.
 */
import type { Endpoint } from "@patina/endpoints";
import { type KnownApp, type Question, requestedRegionNames, type Viewpoint } from "./caller-question.js";
import { type Candidates, isListable } from "./candidates.js";
import { findOmissions, findUnreportedRegion } from "./list-gaps.js";
import type { Missing } from "./lookup-plan.js";

interface ListVerdict {
  readonly isUnknown: boolean;
  readonly haveAllRegionsReported: boolean;
  /** The regions whose machines are hidden by a misspelt name, a strict `max_age` or a truncated response. */
  readonly omissions: readonly Missing[];
}

/** `candidates` has the app's machines by region, and `endpoints` has those that the client's `question` selects. */
export function judgeList(
  app: KnownApp,
  candidates: Candidates,
  endpoints: readonly Endpoint[],
  question: Question,
  agent: Viewpoint,
): ListVerdict {
  const requestedRegions = requestedRegionNames(question);
  // Is the report of a region that has the app missing? The result is "none", "known" if one is definitely missing, or
  // "possible" if this agent does not know all the regions in which the app runs.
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
 * This ignores tags. If a database is serving but no machine has the tag `primary`, the list is empty rather than
 * unknown, because clients must stop using the former primary, whatever an unreachable region may have.
 */
function hasServingMachine(candidates: Candidates, requestedRegions: readonly string[] | undefined): boolean {
  return [...candidates].some(
    ([region, machines]) => (requestedRegions?.includes(region) ?? true) && machines.some(isListable),
  );
}

function isEmptyListConclusive(app: KnownApp, missingReport: "none" | "known" | "possible"): boolean {
  if (missingReport === "none") return true;
  if (missingReport === "known") return false;
  // It is always "possible" while the global index is unreachable. Proxies must still drop the app's last machine when
  // it stops or is drained, so the empty list is trusted if the app is not expected to run in any other region.
  return app.expectsNoOtherRegion === true;
}
