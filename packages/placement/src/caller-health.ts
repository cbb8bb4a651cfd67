/**
 * Evaluates the health of an app's machines for one client's request. Whether a machine is usable depends on the
 * others: if none is healthy, the list "fails open", and uses those on unreachable workers. This file chooses which
 * machines are evaluated together, and `candidatesOf` evaluates them.
 */
import { hasUnconfirmed } from "@patina/endpoints";
import { type Candidates, candidatesOf } from "./candidates.js";
import { type KnownApp, type EndpointSelection, requestedRegionNames, type Viewpoint } from "./caller-question.js";

/** Returns each region's machines, marked as usable or not. No machine is filtered out by tag yet. */
export function evaluateHealth(
  { placement }: KnownApp,
  selection: EndpointSelection,
  { rules }: Viewpoint,
): Candidates {
  return candidatesOf(placement.regions, {
    rules,
    among: regionsToEvaluate(selection),
    tags: tagsThatAffectHealth(placement, selection),
    seed: selection.nearest?.seed, // Only shuffles each region's machines, which are otherwise sorted by id.
  });
}

/** Undefined means all regions. */
function regionsToEvaluate(selection: EndpointSelection): readonly string[] | undefined {
  const { tags = [] } = selection;
  // A tag can move between regions. If a database's tag `primary` has moved from an unreachable worker in iad to fra,
  // evaluating only iad would fail open to the former primary.
  if (tags.length > 0) return undefined;
  return requestedRegionNames(selection);
}

function tagsThatAffectHealth(
  { regions }: KnownApp["placement"],
  { tags = [] }: EndpointSelection,
): EndpointSelection["tags"] {
  // If a worker's rows may be outdated ("unconfirmed"), its machines lose their traffic, provided that other machines
  // with the requested tags can take it.
  if (hasUnconfirmed(regions)) return tags;
  // Otherwise the tags make no difference. Omitting them lets more clients share one cached evaluation.
  return undefined;
}
