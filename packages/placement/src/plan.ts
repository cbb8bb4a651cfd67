/**
 * Plans a router's lookup of one app: which regions to ask, in which order, and whether an empty result proves that the
 * app is absent. Where the router's map may be out of date, the plan also "probes" regions without a route. A lookup
 * has two rounds:
 *
 * 1. `asks` are sent in parallel, to the regions with a route, to those in which the router has found the app anyway,
 *    and to those whose updates do not reach this router.
 * 2. `fallback` probes the other regions whose routes may be incomplete, if round 1 finds no healthy machine.
 *
 * For example, `shop` has a route to `iad`, and the heartbeat of `fra` is overdue: ask `iad`, and fall back to `fra`.
 */
import { type Now, rendezvous } from "@patina/base";
import { checkRouterConfig, type RouterConfig } from "./config.ts";
import type { Route } from "./fib.ts";
import { gradeOf } from "./grade.ts";
import type { Missing, Plan, PlannedRequest, ResolveOptions, RouterView } from "./lookup-plan.ts";
import { distanceTo, type Location, type Near, healthRankOf, rttRank } from "./near.ts";
import { UNKNOWN_REGION, UNWANTED_REGION } from "./placement.ts";

export function planResolve(
  view: RouterView,
  app: string,
  options: ResolveOptions,
  now: Now,
  config: RouterConfig,
): Plan {
  checkRouterConfig(config);
  const wanted = options.regions === undefined ? undefined : new Set(options.regions);
  const isWanted = (region: string): boolean => wanted === undefined || wanted.has(region);
  const routes = view.fib.lookup(app);
  const routeTo = (region: string): Route | undefined => routes.find((it) => it.region === region);
  const withApp = new Set([...routes.map(({ region }) => region), ...(view.foundIn?.(app) ?? [])]);
  const listed = [...withApp].filter(isWanted).map((it) => planRequest(view, it, routeTo(it), now, config));
  const probes = planProbes(view, withApp, options, now, config).filter(({ region }) => isWanted(region));
  const { firstRound, secondRound } = chooseRounds(view, app, { listed, probes }, options, config);

  const hasFirstRound = firstRound.asks.length > 0; // An empty first round is replaced by the second round.
  const asks = hasFirstRound ? firstRound.asks : secondRound.asks;
  // A lookup that asks every region does not depend on the routes that the index may lack.
  const asksAll = (): boolean => [...view.regions.keys()].every((it) => asks.some(({ region }) => region === it));
  const isExhaustive = view.complete || (view.hasAllRegions === true && asksAll());
  const mustBypassCache = options.requireLive === true || options.wait !== undefined;
  return {
    app,
    regions: options.regions,
    asks,
    fallback: hasFirstRound ? secondRound.asks : [],
    ...describeOmittedRegions(view, { withApp, wanted, firstRound, secondRound }),
    complete: isExhaustive && view.regions.size > 0, // A map that knows no region cannot prove that an app is absent.
    requireLive: options.requireLive ?? false,
    maxAgeMs: options.maxAgeMs ?? Infinity,
    keptMaxMs: mustBypassCache ? 0 : (options.maxAgeMs ?? 0),
    wait: options.wait,
    instancesMax: config.instancesMax,
    endpointRules: config.endpointRules,
    plannedMs: now.monotonicMs,
  };
}

function planRequest(
  view: RouterView,
  region: string,
  route: Route | undefined,
  now: Now,
  config: RouterConfig,
): PlannedRequest {
  const state = view.regions.get(region);
  return {
    region,
    apis: state?.apis ?? [],
    ...gradeOf(state, now, config),
    class: route?.class,
    generation: Math.max(route?.generation ?? 0, state?.generation ?? 0),
    reason: route === undefined ? "probe" : "index",
    contact: view.contactOf?.(region),
    isMinority: view.isMinority?.(region) === true,
  };
}

/** Plans requests to the regions that are not known to have the app, but could still have it. */
function planProbes(
  view: RouterView,
  withApp: ReadonlySet<string>,
  { wait }: ResolveOptions,
  now: Now,
  config: RouterConfig,
): PlannedRequest[] {
  return [...view.regions.keys()]
    .filter((region) => !withApp.has(region))
    .map((region) => planRequest(view, region, undefined, now, config))
    .filter(({ region, grade }) => {
      const isMapUnreliable =
        grade !== "fresh" || isMapMissingAppsOf(view, region) || view.isIndexUnreliable?.(region) === true;
      // The awaited write may have started the app in any region.
      const awaitsWrite = wait !== undefined;
      return !view.complete || isMapUnreliable || awaitsWrite;
    });
}

/**
 * Whether the map has fewer of the region's apps than the region's heartbeat counts. That happens while a lost index is
 * being refilled, because the heartbeat may arrive before the routes.
 */
export function isMapMissingAppsOf({ fib, regions }: RouterView, region: string): boolean {
  return fib.appCountIn(region) < (regions.get(region)?.apps ?? 0);
}

interface Candidates {
  /** Requests to the regions that are known to have the app, normally because the global index lists it there. */
  readonly listed: readonly PlannedRequest[];
  /** Requests to regions that might have the app although the index does not say so. */
  readonly probes: readonly PlannedRequest[];
}

/** The requests that are sent, and the others, each with a note that says why it is skipped. */
interface Round {
  readonly asks: readonly PlannedRequest[];
  readonly skipped: readonly { readonly ask: PlannedRequest; readonly note: string }[];
}

function chooseRounds(
  view: RouterView,
  app: string,
  { listed, probes }: Candidates,
  options: ResolveOptions,
  config: RouterConfig,
): { firstRound: Round; secondRound: Round } {
  const awaitsWrite = options.wait !== undefined;
  const isUrgent = ({ region }: PlannedRequest): boolean => awaitsWrite || view.unheard?.includes(region) === true;
  const chooseBest = (candidates: readonly PlannedRequest[], max: number): Round =>
    limitAsks(sortByPreference(view, app, candidates, options.near), max);

  // First round: the listed regions, and the probes that cannot wait. Probes normally have a low limit (`probesMax`),
  // but an awaited write could be in any region, so only the limit of the whole round applies (`candidatesMax`).
  const urgentProbes = chooseBest(probes.filter(isUrgent), awaitsWrite ? config.candidatesMax : config.probesMax);
  const { asks, skipped } = chooseBest([...listed, ...urgentProbes.asks], config.candidatesMax);
  const firstRound = { asks, skipped: [...skipped, ...urgentProbes.skipped] };
  // Second round: all other probes.
  const notUrgent = probes.filter((ask) => !isUrgent(ask));
  return { firstRound, secondRound: chooseBest(notUrgent, config.probesMax) };
}

/** Selects the first `asksMax` regions that have an address, and notes why each of the others is not asked. */
function limitAsks(ordered: readonly PlannedRequest[], asksMax: number): Round {
  const withAddress = ordered.filter(({ apis }) => apis.length > 0);
  const asks = withAddress.slice(0, asksMax);
  const overLimit = withAddress
    .slice(asksMax)
    .map((ask) => ({ ask, note: `not asked: more than ${asksMax} candidates` }));
  const withoutAddress = ordered.filter(({ apis }) => apis.length === 0);
  return {
    asks,
    skipped: [...overLimit, ...withoutAddress.map((ask) => ({ ask, note: "not asked: no address known" }))],
  };
}

/** In each number, lower is better. */
interface ScoredRequest {
  readonly ask: PlannedRequest;
  readonly healthRank: number;
  readonly distance: number;
  readonly roundTripRank: number;
  readonly hashPosition: number;
}

/**
 * Health counts first, then distance from the client, then the router's round-trip time. A hash of the app's name
 * breaks ties. Health does not include the age of a region's heartbeat, because after a router's restart the first
 * heartbeat to arrive would then win.
 */
function sortByPreference(
  view: RouterView,
  app: string,
  asks: readonly PlannedRequest[],
  near: Near | undefined,
): PlannedRequest[] {
  const locationOf = (region: string): Location | undefined => view.regions.get(region)?.location;
  const names = asks.map(({ region }) => region);
  const hashPositions = new Map(rendezvous(app, names).map((region, position) => [region, position]));
  const scored = asks.map((ask) => ({
    ask,
    healthRank: healthRankOf(ask),
    distance: distanceTo(ask.region, near, locationOf),
    roundTripRank: rttRank(view.rttMs?.(ask.region)),
    hashPosition: hashPositions.get(ask.region) ?? 0,
  }));
  scored.sort((a, b) => (isPreferred(a, b) ? -1 : 1));
  return scored.map((entry, position) => {
    const { ask } = entry;
    const hasBestHealth = ask.contact === undefined && ask.class !== "standby";
    if (hasBestHealth) return ask;
    const farther = scored.slice(0, position).filter((other) => isNearer(entry, other));
    return farther.length === 0 ? ask : { ...ask, nearerThan: farther.map((other) => other.ask.region) };
  });
}

function isPreferred(a: ScoredRequest, b: ScoredRequest): boolean {
  return a.healthRank === b.healthRank ? isNearer(a, b) : a.healthRank < b.healthRank;
}

function isNearer(a: ScoredRequest, b: ScoredRequest): boolean {
  if (a.distance !== b.distance) return a.distance < b.distance;
  if (a.roundTripRank !== b.roundTripRank) return a.roundTripRank < b.roundTripRank;
  return a.hashPosition <= b.hashPosition;
}

interface Lookup {
  /** The regions that are known to have the app. */
  readonly withApp: ReadonlySet<string>;
  /** The regions to which the client has limited the lookup, if it has. */
  readonly wanted: ReadonlySet<string> | undefined;
  readonly firstRound: Round;
  readonly secondRound: Round;
}

/**
 * Most regions that are not asked are reported as missing, so that the client does not mistake an empty result for
 * proof that the app is absent.
 */
function describeOmittedRegions(
  view: RouterView,
  { withApp, wanted, firstRound, secondRound }: Lookup,
): Pick<Plan, "unasked" | "unverified" | "missing"> {
  // If the index lists the app in a skipped region, the result can use the index entry in place of an answer.
  const answeredFromIndex = firstRound.skipped.filter(({ ask }) => ask.reason !== "probe");

  // A probed region has no index entry, so if the probe is skipped, nothing is known about the region.
  const alwaysMissing = skippedProbesIn(firstRound.skipped);
  if (wanted !== undefined) alwaysMissing.push(...unknownOrUnwantedRegions(view, withApp, wanted));

  // These regions matter only if the first round finds no healthy machine.
  const missingIfFallbackIsNeeded = skippedProbesIn(secondRound.skipped);
  if (wanted === undefined) missingIfFallbackIsNeeded.push(...unpublishedRegions(view, withApp));

  return { unasked: answeredFromIndex, unverified: missingIfFallbackIsNeeded, missing: alwaysMissing };
}

/** Returns the regions of the skipped probes, each with a reason such as "not asked: no address known". */
function skippedProbesIn(skipped: Round["skipped"]): Missing[] {
  return skipped.flatMap(({ ask, note }) => (ask.reason === "probe" ? { region: ask.region, reason: note } : []));
}

/** Returns the wanted regions that the router does not know, and the regions that have the app but are not wanted. */
function unknownOrUnwantedRegions(
  view: RouterView,
  withApp: ReadonlySet<string>,
  wanted: ReadonlySet<string>,
): Missing[] {
  const unknown = [...wanted].filter((region) => !view.regions.has(region) && !withApp.has(region));
  const outside = [...withApp].filter((region) => !wanted.has(region));
  return [
    ...unknown.map((region) => ({ region, reason: UNKNOWN_REGION })),
    ...outside.map((region) => ({ region, reason: UNWANTED_REGION })),
  ];
}

/** The regions that the router expects, but has never heard from. */
function unpublishedRegions(view: RouterView, withApp: ReadonlySet<string>): Missing[] {
  const unpublished = (view.expected ?? []).filter((region) => !view.regions.has(region) && !withApp.has(region));
  return unpublished.map((region) => ({ region, reason: "it has not published anything yet" }));
}
