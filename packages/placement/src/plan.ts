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
import type { PlannedRequest, Plan, ResolveOptions, RouterView } from "./lookup-plan.js";
import { chooseRounds } from "./lookup-rounds.js";
import { describeOmittedRegions } from "./omitted-regions.js";

/** Plans one lookup. This is a pure function. */
export function planResolve(
  view: RouterView,
  app: string,
  options: ResolveOptions,
  now: Now,
  config: RouterConfig,
): Plan {
  checkRouterConfig(config);
  const wanted = options.regions === undefined ? undefined : new Set(options.regions);
  const isWanted = ({ region }: Route | PlannedRequest): boolean => wanted === undefined || wanted.has(region);
  const routes = view.fib.lookup(app);
  const listed = routes.filter(isWanted).map((route) => planRequest(view, route.region, route, now, config));
  const probes = planProbes(view, routes, options, now, config).filter(isWanted);
  const { firstRound, secondRound } = chooseRounds(view, app, { listed, probes }, options, config);

  const hasFirstRound = firstRound.asks.length > 0; // An empty first round is replaced by the second round.
  // A cached response may replace a request to the region only if the client has set `maxAgeMs`.
  const mustBypassCache = options.requireLive === true || options.wait !== undefined;
  const cachedResponseMaxAgeMs = mustBypassCache ? 0 : (options.maxAgeMs ?? 0);
  return {
    app,
    regions: options.regions,
    asks: hasFirstRound ? firstRound.asks : secondRound.asks,
    fallback: hasFirstRound ? secondRound.asks : [],
    // The regions that will not be asked. The result uses their routes in place of a response, or reports them missing.
    ...describeOmittedRegions(view, { routes, wanted, firstRound, secondRound }),
    complete: view.complete && view.regions.size > 0, // A map that knows no region cannot prove that an app is absent.
    requireLive: options.requireLive ?? false,
    maxAgeMs: options.maxAgeMs ?? Infinity, // This limit applies to all data, whether cached or just received.
    keptMaxMs: cachedResponseMaxAgeMs,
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
    ...gradeOf(state, now, config), // The grade is `fresh` unless the region's heartbeat is overdue.
    class: route?.class, // `serving` or `standby`.
    // Each restore from a backup increases the region's generation. A response from a lower generation is ignored.
    generation: Math.max(route?.generation ?? 0, state?.generation ?? 0),
    reason: route === undefined ? "probe" : "index",
    contact: view.contactOf?.(region), // Set if the region is unreachable, or only just back.
    isMinority: view.isMinority?.(region) === true, // Fewer than half of its agents are left.
  };
}

/** Plans requests to the regions that have no route, but could still have the app. */
function planProbes(
  view: RouterView,
  routes: readonly Route[],
  { wait }: ResolveOptions,
  now: Now,
  config: RouterConfig,
): PlannedRequest[] {
  const routed = new Set(routes.map(({ region }) => region));
  return [...view.regions.keys()]
    .filter((region) => !routed.has(region))
    .map((region) => planRequest(view, region, undefined, now, config))
    .filter(({ region, grade }) => {
      const isMapUnreliable =
        grade !== "fresh" || isMapMissingAppsOf(view, region) || view.isIndexUnreliable?.(region) === true;
      // With `wait`, the client asks to see a recent write. That write may have started the app in any region.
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
