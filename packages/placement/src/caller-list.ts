/**
 * Builds an app's endpoint list for one client (the "caller"). `/endpoints`, `/placement`, watches, DNS and xDS each
 * describe their selection in a `Question`, and only encode the result, so all of them give a client the same machines.
 * The input is the app's placement: its regions, with the rows of their machines.
 *
 * 1. Evaluate each machine's health. If none is healthy, "fail open": use those on unreachable workers.
 * 2. Rank the regions for the caller, and divide its traffic among them.
 * 3. List the machines: all of them, or only the nearest few.
 * 4. Decide whether the list can be trusted. If it is empty only because `fra` has not responded, for example, the
 *    result is `unknown`, and the client keeps its previous list.
 */
import type { Now } from "@patina/base";
import { type Endpoint, hasUnconfirmed, WEIGHTS } from "@patina/endpoints";
import { type Candidates, candidatesOf } from "./candidates.js";
import { isUnchanged, mergeRegions } from "./merge.js";
import type { Placement, RegionAnswer } from "./placement.js";
import type { Plan } from "./lookup-plan.js";
import {
  type KnownApp,
  type ListedRegion,
  type Question,
  requestedRegionNames,
  type Viewpoint,
} from "./caller-question.js";
import { listRegions } from "./caller-regions.js";
import { judgeList } from "./list-verdict.js";
import { pickNearest } from "./nearest-machines.js";

export interface CallerList extends Pick<Placement, "app" | "result" | "complete" | "missing"> {
  /** Undefined if the result is `unknown`, since an empty list means that no machine runs. */
  readonly endpoints: readonly Endpoint[] | undefined;
  /** The selected regions that have the app, in the order of `endpoints`. */
  readonly regions: readonly ListedRegion[];
  /**
   * One region gets all traffic, and the machines within each region have equal weights, so endpoints need no `share`.
   */
  readonly isPlain: boolean;
  /** Every selected region that is known to have the app has reported its machines, now or earlier. */
  readonly isTold: boolean;
}

/** Shares are rounded to millionths, as in xDS. */
const SHARE_DIGITS = 6;

/** `known` is what the agent knows about the app, and `viewpoint` has the agent's own region and health rules. */
export function callerList(known: KnownApp, question: Question, viewpoint: Viewpoint): CallerList {
  const { app, result, complete, missing } = known.placement;
  const { nearest } = question;
  const candidates = evaluateHealth(known, question, viewpoint);
  const regions = listRegions(known.placement, candidates, question, viewpoint);
  const regionsWithTraffic = regions.filter(({ seats: trafficSlots }) => trafficSlots > 0);
  const isPlain = regionsWithTraffic.length <= 1 && regions.every(hasEqualWeights);
  const endpoints = nearest === undefined ? allEndpoints(regions, isPlain, question) : pickNearest(regions, nearest);

  const { isUnknown, haveAllRegionsReported, omissions } = judgeList(known, candidates, endpoints, question, viewpoint);
  return {
    app,
    result: isUnknown ? "unknown" : result,
    complete: complete && !isUnknown && omissions.length === 0,
    missing: [...missing, ...omissions.filter((it) => !missing.some(({ region }) => region === it.region))],
    endpoints: isUnknown ? undefined : endpoints,
    regions,
    isPlain,
    isTold: haveAllRegionsReported && !isUnknown,
  };
}

/** Returns each region's machines, marked as usable or not. No machine is filtered out by tag yet. */
function evaluateHealth({ placement }: KnownApp, question: Question, { rules }: Viewpoint): Candidates {
  const { tags = [], nearest } = question;
  // A tag can move between regions. If a database's tag `primary` has moved from an unreachable worker in iad to fra,
  // evaluating only iad would fail open to the former primary.
  const mustEvaluateAllRegions = tags.length > 0;
  // The tags are usually omitted, so that more callers share one cached evaluation. They matter only if a worker is
  // unconfirmed (its rows may be outdated). Its machines then lose their traffic if others with those tags can take it.
  const doTagsAffectHealth = hasUnconfirmed(placement.regions);
  return candidatesOf(placement.regions, {
    rules,
    among: mustEvaluateAllRegions ? undefined : requestedRegionNames(question),
    tags: doTagsAffectHealth ? tags : undefined,
    seed: nearest?.seed,
  });
}

/** Adds the endpoint list to a placement, for a caller that selects only by location and region. */
export function withEndpoints(
  known: KnownApp,
  question: Pick<Question, "near" | "regions">,
  viewpoint: Viewpoint,
): Placement {
  const { endpoints } = callerList(known, question, viewpoint);
  return endpoints === undefined ? known.placement : { ...known.placement, endpoints };
}

/**
 * Merges the regions' responses, which may be in any order, and lists their endpoints in the plan's order of regions.
 * `earlier` is a previous result for the same request. If nothing has changed, that same object is returned, so that
 * the caller can reuse whatever it has derived from it.
 */
export function mergeAnswers(plan: Plan, answers: readonly RegionAnswer[], now: Now, earlier?: Placement): Placement {
  const placement = mergeRegions(plan, answers, now);
  if (earlier !== undefined && isUnchanged(earlier, placement)) return earlier;
  return withEndpoints(
    { placement, hasPartialMap: !plan.complete },
    { regions: plan.regions },
    { rules: plan.endpointRules },
  );
}

/** The part of all traffic that each of a region's used machines gets. */
export function machineShares({ used, share }: ListedRegion): (Endpoint & { readonly share: number })[] {
  const weights = used.reduce((sum, { weight = WEIGHTS.usual }) => sum + weight, 0);
  return used.map((it) => ({ ...it, share: (share * (it.weight ?? WEIGHTS.usual)) / weights }));
}

/** Lists the usable machines (`used`) region by region, and then those of unreachable regions (`lost`) as backups. */
function allEndpoints(regions: readonly ListedRegion[], isPlain: boolean, { omitsLost }: Question): Endpoint[] {
  // Backups are never listed alone. A lookup of the tag `primary` could otherwise find only a replaced primary.
  const hasUsableMachine = regions.some(({ used }) => used.length > 0);
  const includesLost = hasUsableMachine && omitsLost !== true;
  const lost = includesLost ? regions.flatMap((it) => it.lost) : [];
  if (isPlain) return [...regions.flatMap(({ used }) => used), ...lost];
  const used = regions.flatMap(machineShares).map((it) => ({ ...it, share: Number(it.share.toFixed(SHARE_DIGITS)) }));
  return [...used, ...lost.map((it) => ({ ...it, share: 0 }))];
}

function hasEqualWeights({ used }: ListedRegion): boolean {
  return used.every(({ weight }) => weight === used[0]?.weight);
}
