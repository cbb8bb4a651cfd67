/**
 * Builds an app's endpoint list for one client (the "caller"). `/endpoints`, `/placement`, watches, DNS and xDS each
 * describe their selection in a `Question`, and only encode the result, so all of them give a client the same machines.
 * The input is the app's placement: its regions, with the rows of their machines.
 */
import type { Now } from "@patina/base";
import { type Endpoint, WEIGHTS } from "@patina/endpoints";
import { isUnchanged, mergeRegions } from "./merge.js";
import type { Placement, RegionAnswer } from "./placement.js";
import type { Plan } from "./lookup-plan.js";
import type { KnownApp, ListedRegion, Question, Viewpoint } from "./caller-question.js";
import { evaluateHealth } from "./caller-health.js";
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
  // Rank the regions for the caller, and divide its traffic among them.
  const regions = listRegions(known.placement, candidates, question, viewpoint);
  const regionsWithTraffic = regions.filter(({ seats: trafficSlots }) => trafficSlots > 0);
  const isPlain = regionsWithTraffic.length <= 1 && regions.every(hasEqualWeights);
  const endpoints = nearest === undefined ? allEndpoints(regions, isPlain, question) : pickNearest(regions, nearest);

  // If the list is empty only because `fra` has not responded, for example, the result is `unknown`, and the caller
  // keeps its previous list. `omissions` names further regions whose machines the list lacks.
  const { isUnknown, haveAllRegionsReported, omissions } = judgeList(known, candidates, endpoints, question, viewpoint);
  const newlyMissing = omissions.filter((it) => !missing.some(({ region }) => region === it.region));
  return {
    app,
    result: isUnknown ? "unknown" : result,
    complete: complete && !isUnknown && omissions.length === 0,
    missing: [...missing, ...newlyMissing],
    endpoints: isUnknown ? undefined : endpoints,
    regions,
    isPlain,
    isTold: haveAllRegionsReported && !isUnknown,
  };
}

function hasEqualWeights({ used }: ListedRegion): boolean {
  return used.every(({ weight }) => weight === used[0]?.weight);
}

/** Lists the usable machines (`used`) region by region, and then the backups. */
function allEndpoints(regions: readonly ListedRegion[], isPlain: boolean, { omitsLost }: Question): Endpoint[] {
  const backups = omitsLost === true ? [] : backupsIn(regions);
  if (isPlain) return [...regions.flatMap(({ used }) => used), ...backups];
  const used = regions.flatMap(machineShares).map((it) => ({ ...it, share: Number(it.share.toFixed(SHARE_DIGITS)) }));
  return [...used, ...backups.map((it) => ({ ...it, share: 0 }))];
}

/** The machines of unreachable (`lost`) regions serve as backups. */
function backupsIn(regions: readonly ListedRegion[]): Endpoint[] {
  // They are never listed alone, or a caller that looks for a database's primary could find only a replaced one.
  const hasUsableMachine = regions.some(({ used }) => used.length > 0);
  return hasUsableMachine ? regions.flatMap(({ lost }) => lost) : [];
}

/** The part of all traffic that each of a region's used machines gets. */
export function machineShares({ used, share }: ListedRegion): (Endpoint & { readonly share: number })[] {
  const weights = used.reduce((sum, { weight = WEIGHTS.usual }) => sum + weight, 0);
  return used.map((it) => ({ ...it, share: (share * (it.weight ?? WEIGHTS.usual)) / weights }));
}

// Shortcuts for callers that want the list as part of a placement.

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
