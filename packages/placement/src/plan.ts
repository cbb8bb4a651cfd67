/**
 * Plans a router's lookup of one app: which regions to ask, in which order, and whether an empty result proves that the
 * app is absent. The router's map (`fib`) has a "route" for each region that runs the app. Where the map may be out of
 * date, the plan also "probes" regions without a route. A lookup has two rounds:
 *
 * 1. `asks` are sent in parallel, to the regions with a route and to those whose updates do not reach this router.
 * 2. `fallback` probes the other regions whose routes may be incomplete, if round 1 finds no healthy machine.
 *
 * For example, `shop` has a route to `iad`, and the heartbeat of `fra` is overdue: ask `iad`, and fall back to `fra`.
 */
import type { Now } from "@patina/base";
import { checkRouterConfig, type RouterConfig } from "./config.js";
import type { Route } from "./fib.js";
import { gradeOf } from "./grade.js";
import type { Ask, Missing, Plan, ResolveOptions, RouterView } from "./lookup-plan.js";
import { sortByPreference } from "./region-order.js";

/** The requests that fit within a limit, and the others, each with a note that says why it is skipped. */
interface Selection {
  readonly asks: Plan["asks"];
  readonly skipped: Plan["unasked"];
}

interface ChosenRounds {
  readonly routes: readonly Route[];
  /** The regions to which the client has limited the lookup, if it has. */
  readonly wanted: ReadonlySet<string> | undefined;
  readonly firstRound: Selection;
  readonly secondRound: Selection;
}

/** Plans one resolution. Reads its arguments only. */
export function planResolve(
  view: RouterView,
  app: string,
  options: ResolveOptions,
  now: Now,
  config: RouterConfig,
): Plan {
  checkRouterConfig(config);
  const rounds = chooseRounds(view, app, options, now, config);
  const { firstRound, secondRound } = rounds;
  // If the first round is empty, the second takes its place.
  const hasFirstRound = firstRound.asks.length > 0;
  const mustBypassCache = options.requireLive === true || options.wait !== undefined;
  const cachedResponseMaxAgeMs = mustBypassCache ? 0 : (options.maxAgeMs ?? 0);
  return {
    app,
    regions: options.regions,
    asks: hasFirstRound ? firstRound.asks : secondRound.asks,
    fallback: hasFirstRound ? secondRound.asks : [],
    ...describeOmittedRegions(view, rounds),
    complete: view.complete && view.regions.size > 0, // Without any known region the map is empty, not complete.
    requireLive: options.requireLive ?? false,
    maxAgeMs: options.maxAgeMs ?? Infinity,
    keptMaxMs: cachedResponseMaxAgeMs,
    wait: options.wait,
    instancesMax: config.instancesMax,
    endpointRules: config.endpointRules,
    plannedMs: now.monotonicMs,
  };
}

function chooseRounds(
  view: RouterView,
  app: string,
  options: ResolveOptions,
  now: Now,
  config: RouterConfig,
): ChosenRounds {
  const wanted = options.regions === undefined ? undefined : new Set(options.regions);
  const isWanted = (region: string): boolean => wanted === undefined || wanted.has(region);
  const routes = view.fib.lookup(app);
  const withRoute = routes
    .filter(({ region }) => isWanted(region))
    .map((route) => planRequest(view, route.region, route, now, config));
  const allProbes = unreliableRegions(view, routes, options, now, config).filter(({ region }) => isWanted(region));
  // `wait` names a write that the result must include. The map may not show it yet, so round 1 asks every region.
  const awaitsWrite = options.wait !== undefined;
  // An `unheard` region responds to this router, but its updates to the index do not arrive here.
  const isUrgent = ({ region }: Ask): boolean => awaitsWrite || view.unheard?.includes(region) === true;
  const chooseBest = (candidates: readonly Ask[], max: number): Selection =>
    limitAsks(sortByPreference(view, app, candidates, options.near), max);

  // First round: the regions with a route, and the probes that cannot wait.
  const urgentProbes = chooseBest(allProbes.filter(isUrgent), awaitsWrite ? config.candidatesMax : config.probesMax);
  const { asks, skipped } = chooseBest([...withRoute, ...urgentProbes.asks], config.candidatesMax);
  const firstRound = { asks, skipped: [...skipped, ...urgentProbes.skipped] };
  // Second round: all other probes.
  const notUrgent = allProbes.filter((ask) => !isUrgent(ask));
  return { routes, wanted, firstRound, secondRound: chooseBest(notUrgent, config.probesMax) };
}

/** Decides what the lookup's result will say about the regions that neither round asks. */
function describeOmittedRegions(
  view: RouterView,
  { routes, wanted, firstRound, secondRound }: ChosenRounds,
): Pick<Plan, "unasked" | "unverified" | "missing"> {
  const describedByRouteAlone = firstRound.skipped.filter(({ ask }) => ask.reason !== "probe");

  const alwaysMissing = probesAmong(firstRound.skipped);
  if (wanted !== undefined) alwaysMissing.push(...unknownOrUnwantedRegions(view, routes, wanted));

  const missingIfFallbackIsNeeded = probesAmong(secondRound.skipped);
  if (wanted === undefined) missingIfFallbackIsNeeded.push(...unpublishedRegions(view, routes));

  return { unasked: describedByRouteAlone, unverified: missingIfFallbackIsNeeded, missing: alwaysMissing };
}

function planRequest(view: RouterView, region: string, route: Route | undefined, now: Now, config: RouterConfig): Ask {
  const state = view.regions.get(region);
  return {
    region,
    apis: state?.apis ?? [],
    ...gradeOf(state, now, config),
    class: route?.class,
    // This number increases when the region is restored from a backup. A response with a lower one is ignored.
    generation: Math.max(route?.generation ?? 0, state?.generation ?? 0),
    reason: route === undefined ? "probe" : "index",
    contact: view.contactOf?.(region),
    isMinority: view.isMinority?.(region) === true,
  };
}

/**
 * The regions that have no route but could still have the app. These are regions whose heartbeats are overdue, whose
 * index entries may be outdated, or that have published more apps than the map holds. All regions qualify while the map
 * is incomplete, or if the caller waits for a write.
 */
function unreliableRegions(
  view: RouterView,
  routes: readonly Route[],
  { wait }: ResolveOptions,
  now: Now,
  config: RouterConfig,
): Ask[] {
  const routed = new Set(routes.map(({ region }) => region));
  return [...view.regions.keys()]
    .filter((region) => !routed.has(region))
    .map((region) => planRequest(view, region, undefined, now, config))
    .filter(({ region, grade }) => {
      const isIndexUnreliable =
        grade !== "fresh" || isPartial(view, region) || view.isIndexUnreliable?.(region) === true;
      return !view.complete || isIndexUnreliable || wait !== undefined;
    });
}

/**
 * Whether the map lacks some of the region's apps. When a lost index is refilled, a region's heartbeat may arrive
 * before its apps.
 */
export function isPartial({ fib, regions }: RouterView, region: string): boolean {
  return fib.appsIn(region) < (regions.get(region)?.apps ?? 0);
}

/** Selects the first `asksMax` regions that have an address, and notes why each of the others is not asked. */
function limitAsks(ordered: readonly Ask[], asksMax: number): Selection {
  const reachable = ordered.filter(({ apis }) => apis.length > 0);
  const asks = reachable.slice(0, asksMax);
  const overLimit = reachable
    .slice(asksMax)
    .map((ask) => ({ ask, note: `not asked: more than ${asksMax} candidates` }));
  const withoutAddress = ordered.filter(({ apis }) => apis.length === 0);
  return {
    asks,
    skipped: [...overLimit, ...withoutAddress.map((ask) => ({ ask, note: "not asked: no address known" }))],
  };
}

/** The regions that the router expects, but has never heard from. */
function unpublishedRegions(view: RouterView, routes: readonly Route[]): Missing[] {
  const routed = new Set(routes.map(({ region }) => region));
  const unpublished = (view.expected ?? []).filter((region) => !view.regions.has(region) && !routed.has(region));
  return unpublished.map((region) => ({ region, reason: "it has not published anything yet" }));
}

/** What a lookup cannot cover if the client has limited it to the `wanted` regions. */
function unknownOrUnwantedRegions(view: RouterView, routes: readonly Route[], wanted: ReadonlySet<string>): Missing[] {
  const routed = new Set(routes.map(({ region }) => region));
  const unknown = [...wanted].filter((region) => !view.regions.has(region) && !routed.has(region));
  const outside = [...routed].filter((region) => !wanted.has(region));
  return [
    ...unknown.map((region) => ({ region, reason: "unknown region" })),
    ...outside.map((region) => ({ region, reason: "has the app, but is not among the regions asked for" })),
  ];
}

function probesAmong(skipped: Selection["skipped"]): Missing[] {
  return skipped.flatMap(({ ask, note }) => (ask.reason === "probe" ? { region: ask.region, reason: note } : []));
}
