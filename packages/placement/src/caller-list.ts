/**
 * Turns an app's placement into the endpoint list for one client, the "caller". `/endpoints`, `/placement`, watches,
 * DNS and xDS all use `callerList`, so they give a client the same machines.
 */
import { hash32 } from "@patina/base";
import { CALLER_UNKNOWN, type Endpoint, WEIGHTS } from "@patina/endpoints";
import type { EndpointSelection, KnownApp, ListedRegion, Viewpoint } from "./caller-question.ts";
import { listRegions } from "./caller-regions.ts";
import { isConfined, regionsInScope, withGapsOfRegion } from "./caller-scope.ts";
import { evaluateHealth } from "./candidates.ts";
import { judgeList } from "./list-verdict.ts";
import type { Plan } from "./lookup-plan.ts";
import { isUnchanged } from "./merge.ts";
import type { Placement } from "./placement.ts";

export interface CallerList extends Pick<Placement, "app" | "result" | "complete" | "missing"> {
  readonly local: Placement["local"] | undefined;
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

export function callerList(known: KnownApp, selection: EndpointSelection, viewpoint: Viewpoint): CallerList {
  const scope = known.placement.local && regionsInScope(known, selection, viewpoint);
  if (scope === undefined || scope.length > 1) return listFor(known, selection, viewpoint);
  const [region] = scope;
  if (region === undefined) return listForUnknownCaller(known);
  return listFor(withGapsOfRegion(known, region, viewpoint), { ...selection, regions: [region] }, viewpoint);
}

/** An app that runs nowhere is absent for every caller. */
function listForUnknownCaller({ placement: { app, result } }: KnownApp): CallerList {
  const withoutMachines = { app, local: true as const, regions: [], isPlain: true };
  if (result === "absent")
    return { ...withoutMachines, result, complete: true, missing: [], endpoints: [], isTold: true };
  const missing = [CALLER_UNKNOWN];
  return { ...withoutMachines, result: "unknown", complete: false, missing, endpoints: undefined, isTold: false };
}

function listFor(known: KnownApp, selection: EndpointSelection, viewpoint: Viewpoint): CallerList {
  const { app, result, complete, missing, local } = known.placement;
  const { nearest } = selection;
  const machines = evaluateHealth(known, selection, viewpoint);
  const regions = listRegions(known.placement, machines, selection, viewpoint);
  const regionsWithTraffic = regions.filter(({ seats }) => seats > 0);
  const isPlain = regionsWithTraffic.length <= 1 && regions.every(hasEqualWeights);
  const endpoints = nearest === undefined ? allEndpoints(regions, isPlain, selection) : pickNearest(regions, nearest);

  const { isUnknown, haveAllRegionsReported, omissions } = judgeList(known, machines, endpoints, selection, viewpoint);
  // `missing` has the regions that the placement lacks for every caller. `omissions` has the regions that only this
  // list lacks, for example because their data is older than the caller's `max_age`. Report each region once.
  const newlyMissing = omissions.filter((it) => !missing.some(({ region }) => region === it.region));
  return {
    app,
    local,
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
  const { placement } = known;
  const { endpoints, missing } = callerList(known, selection, viewpoint);
  if (endpoints !== undefined) return { ...placement, endpoints };
  const isCallerUnplaced =
    isConfined(known, selection) && viewpoint.places?.isPartial === true && typeof selection.near === "string";
  if (!isCallerUnplaced && !missing.includes(CALLER_UNKNOWN)) return placement;
  return {
    ...placement,
    result: "unknown",
    complete: false,
    missing: [...new Set([...placement.missing, ...missing])],
  };
}

/**
 * Adds the endpoint list to a router's placement. `earlier` is the previous response to the same request. If nothing
 * has changed, `earlier` itself is returned, so that data derived from that object can be reused.
 */
export function placementResponse(
  plan: Plan,
  placement: Placement,
  earlier?: Placement,
  caller: Pick<EndpointSelection, "near"> & Pick<Viewpoint, "places"> = {},
): Placement {
  if (earlier !== undefined && earlier.local === placement.local && isUnchanged(earlier, placement)) return earlier;
  const known = { placement, hasPartialMap: !plan.complete };
  const { regions, endpointRules: rules } = plan;
  // The plan has already ordered the regions for the caller, so its location matters only if the app is local.
  if (!isConfined(known, plan)) return withEndpoints(known, { regions }, { rules });
  return withEndpoints(known, { near: caller.near }, { ...caller, rules });
}

type Nearest = NonNullable<EndpointSelection["nearest"]>;

/** Stepping by the golden ratio spreads any number of picks evenly over the capacity slots. */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;

/**
 * Picks up to `count` machines. The short list mirrors the traffic split: if iad has three times the slots of fra,
 * about three of four machines come from iad.
 *
 * A demoted machine must not send traffic to a farther region while its own region has usable machines.
 * Suppose that `count` is 3, and iad has two usable machines and a demoted machine. The demoted machine is picked
 * third, so that no machine in fra is picked, and is then removed. The client gets just iad's two usable machines.
 */
function pickNearest(regions: readonly ListedRegion[], nearest: Nearest): Endpoint[] {
  const demoted = new Set(regions.flatMap((it) => (it.used.length > 0 ? it.demoted : [])));
  if (demoted.size === 0) return pickAcrossRegions(regions, nearest);
  const padded = regions.map((it) => (it.used.length > 0 ? { ...it, used: [...it.used, ...it.demoted] } : it));
  return pickAcrossRegions(padded, nearest).filter((it) => !demoted.has(it));
}

/**
 * Picks only from `used`, even if that gives too few, because the client sends traffic to every listed machine. Any
 * demoted machines that `pickNearest` has added to `used` are only placeholders, and never reach the client.
 */
function pickAcrossRegions(regions: readonly ListedRegion[], { seed, count }: Nearest): Endpoint[] {
  const nearestFirst = regions.flatMap((it) => it.used.slice(0, count));
  const withSlots = regions.filter(({ seats }) => seats > 0);
  if (withSlots.length < 2) return nearestFirst.slice(0, count);
  // If the draw gives too few machines, the nearest of the others follow.
  return [...new Set([...drawInProportion(withSlots, seed), ...nearestFirst])].slice(0, count);
}

/**
 * Draws machines in proportion to their regions' slots. All slots are laid out in a row. Each hop lands on a slot, and
 * takes the next machine of that slot's region. `seed` differs between agents, so agents start at different slots.
 */
function drawInProportion(regions: readonly ListedRegion[], seed: Nearest["seed"]): Endpoint[] {
  const slots = regions.flatMap(({ used, seats }) => {
    const region = { machines: used, takenCount: 0 };
    return Array<typeof region>(seats).fill(region);
  });
  // Positions run from 0 to 1. With the slots [iad, iad, iad, fra] and a start at 0.1, the hops land at 0.1 (iad),
  // 0.72 (iad), 0.34 (iad) and 0.95 (fra).
  const startPosition = (hash32(seed) >>> 0) / 2 ** 32;
  const drawn: Endpoint[] = [];
  for (let hop = 0; hop < slots.length; hop++) {
    const position = (startPosition + hop * GOLDEN_STEP) % 1;
    const region = slots[Math.floor(position * slots.length)];
    const machine = region?.machines[region.takenCount++];
    if (machine !== undefined) drawn.push(machine);
  }
  return drawn;
}
