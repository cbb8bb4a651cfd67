/**
 * Turns an app's placement (its regions, with their machines) into the endpoint list for one client, the "caller".
 * `/endpoints`, `/placement`, watches, DNS and xDS all use `callerList`, so they give a client the same machines.
 */
import type { Now } from "@patina/base";
import { type Endpoint, WEIGHTS } from "@patina/endpoints";
import { isUnchanged, mergeRegions } from "./merge.js";
import type { Placement, RegionAnswer } from "./placement.js";
import type { Plan } from "./lookup-plan.js";
import type { KnownApp, ListedRegion, EndpointSelection, Viewpoint } from "./caller-question.js";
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
   * True if one region gets all traffic, and the machines within each region have equal weights. Otherwise, each
   * endpoint needs a `share`, which is its fraction of the traffic.
   */
  readonly isPlain: boolean;
  /**
   * Whether every selected region that has the app has reported its machines, now or earlier. If fra has reported, but
   * its data is too old for this caller, `isTold` can be true while `complete` is false.
   */
  readonly isTold: boolean;
}

/** Shares are rounded to millionths, as in xDS. */
const SHARE_DIGITS = 6;

/**
 * Builds the caller's endpoint list.
 *
 * @param known The app's placement, as far as this agent knows it.
 * @param selection What the caller selects, such as `{ near: "fra", tags: ["primary"] }`.
 * @param viewpoint This agent's own region and health rules.
 */
export function callerList(known: KnownApp, selection: EndpointSelection, viewpoint: Viewpoint): CallerList {
  const { app, result, complete, missing } = known.placement;
  const { nearest } = selection; // Set if the caller wants only the nearest few machines.
  const machines = evaluateHealth(known, selection, viewpoint);
  // Rank the regions for the caller, and divide its traffic among them.
  const regions = listRegions(known.placement, machines, selection, viewpoint);
  const regionsWithTraffic = regions.filter(({ seats: trafficSlots }) => trafficSlots > 0);
  const isPlain = regionsWithTraffic.length <= 1 && regions.every(hasEqualWeights);
  const endpoints = nearest === undefined ? allEndpoints(regions, isPlain, selection) : pickNearest(regions, nearest);

  // If the list is empty only because `fra` has not responded, for example, the result is `unknown`, and the caller
  // keeps its previous list.
  const { isUnknown, haveAllRegionsReported, omissions } = judgeList(known, machines, endpoints, selection, viewpoint);
  // `missing` has the regions that the placement lacks for every caller. `omissions` has the regions that only this
  // list lacks, for example because their data is older than the caller's `max_age`. Report each region once.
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

/** Whether the region's `used` machines, which are the machines that receive its traffic, all have the same weight. */
function hasEqualWeights({ used }: ListedRegion): boolean {
  return used.every(({ weight }) => weight === used[0]?.weight);
}

/** Lists the used machines by region. Unless `omitsLost` is set, those of unreachable regions follow as backups. */
function allEndpoints(
  regions: readonly ListedRegion[],
  isPlain: boolean,
  { omitsLost }: EndpointSelection,
): Endpoint[] {
  const backups = omitsLost === true ? [] : backupsIn(regions);
  if (isPlain) return [...regions.flatMap(({ used }) => used), ...backups];
  const used = regions.flatMap(machineShares).map((it) => ({ ...it, share: Number(it.share.toFixed(SHARE_DIGITS)) }));
  return [...used, ...backups.map((it) => ({ ...it, share: 0 }))];
}

function backupsIn(regions: readonly ListedRegion[]): Endpoint[] {
  // Never list backups alone. A database's primary in an unreachable region may have been replaced, and a caller that
  // asks for the primary would then get only the former primary.
  const hasUsableMachine = regions.some(({ used }) => used.length > 0);
  return hasUsableMachine ? regions.flatMap(({ lost }) => lost) : [];
}

/** Returns the region's used machines, each with its fraction of the caller's total traffic. */
export function machineShares({ used, share }: ListedRegion): (Endpoint & { readonly share: number })[] {
  const weights = used.reduce((sum, { weight = WEIGHTS.usual }) => sum + weight, 0);
  return used.map((it) => ({ ...it, share: (share * (it.weight ?? WEIGHTS.usual)) / weights }));
}

/** Adds the endpoint list to a placement, for a caller that selects only by location and region. */
export function withEndpoints(
  known: KnownApp,
  selection: Pick<EndpointSelection, "near" | "regions">,
  viewpoint: Viewpoint,
): Placement {
  const { endpoints } = callerList(known, selection, viewpoint);
  return endpoints === undefined ? known.placement : { ...known.placement, endpoints };
}

/**
 * Builds a placement and its endpoint list from the `answers` of the regions that a router has asked. `plan` lists
 * those regions, and determines the order of the endpoints.
 *
 * `earlier` is the previous result for the same request. If nothing has changed, `earlier` itself is returned, so that
 * data derived from that object can be reused.
 */
export function mergeAnswers(plan: Plan, answers: readonly RegionAnswer[], now: Now, earlier?: Placement): Placement {
  const placement = mergeRegions(plan, answers, now);
  if (earlier !== undefined && isUnchanged(earlier, placement)) return earlier;
  return withEndpoints(
    { placement, hasPartialMap: !plan.complete }, // If true, the app may also run in regions that were not asked.
    { regions: plan.regions },
    { rules: plan.endpointRules },
  );
}
