/**
 * Plans a router's lookup of one app: which regions to ask, in which order, and whether an empty result proves that the
 * app is absent. The router's map (the FIB) has a route for each region that runs the app. Where the map may be out of
 * date, the plan also probes regions without a route.
 *
 *   regions with a route, within `regions`         ──► asks, at most candidatesMax ──► the rest: unasked (index only)
 *   regions whose updates do not reach this router ──► asks, at most probesMax     ──► the rest: missing
 *   other regions whose routes may be incomplete   ──► fallback, at most probesMax ──► the rest: unverified
 *
 * All `asks` are sent in parallel. `fallback` and `unverified` matter only if none of the `asks` finds a healthy
 * machine.
 */
import { type Now, rendezvous } from "@patina/base";
import type { Contact, EndpointRules } from "@patina/endpoints";
import { checkRouterConfig, type RouterConfig } from "./config.js";
import type { Fib, PlacementClass, Route } from "./fib.js";
import { type Grade, gradeOf, type RegionState } from "./grade.js";
import { distanceTo, type Location, type Near, rankOf, rttRank } from "./near.js";

export interface ResolveOptions {
  /** Prefers the regions nearest to this region or place. */
  readonly near?: Near;
  /** Only these regions. Others that have the app are named in `missing`, so the app never seems absent. */
  readonly regions?: readonly string[];
  /** Rejects older data from regions and the index, and allows cached responses up to this age. */
  readonly maxAgeMs?: number;
  /** Accepts only responses that regions give now, and nothing from a cache or the index. */
  readonly requireLive?: boolean;
  /** A write that the response must include. Every region is asked, because the index may not list the app yet. */
  readonly wait?: Token;
}

/** A write's origin and version, as returned to its writer. */
export interface Token {
  readonly origin: string;
  readonly version: number;
}

export interface RouterView {
  readonly fib: Fib;
  readonly regions: ReadonlyMap<string, RegionState>;
  /** True after the first synchronization with the global tier. Before that, an empty map means nothing. */
  readonly complete: boolean;
  /** The regions that may publish. If one has never sent a heartbeat, it counts as missing. */
  readonly expected?: readonly string[];
  /** Round trips measured by this router. */
  readonly rttMs?: (region: string) => number | undefined;
  /** Undefined for a region that this router counts as live. */
  readonly contactOf?: (region: string) => Contact | undefined;
  /** True for a live region in which fewer than half of the agents are left. */
  readonly isMinority?: (region: string) => boolean;
  /** True for a region whose entries in the index may be outdated, whatever its heartbeats say. */
  readonly isIndexUnreliable?: (region: string) => boolean;
  /**
   * Regions that respond to this router, although its stale index lacks their heartbeats. Any app may have started
   * there.
   */
  readonly unheard?: readonly string[];
}

/** A planned request to one region, with what the router already knows about that region. */
export interface Ask {
  readonly region: string;
  /** The URLs of the region's agents. If there are none, the region is not asked. */
  readonly apis: readonly string[];
  readonly grade: Exclude<Grade, "live">;
  readonly ageMs: number;
  /** The class from the index; undefined for a region without a route. */
  readonly class: PlacementClass | undefined;
  /** A response from an older generation is ignored, because a restore has replaced that data. */
  readonly generation: number;
  readonly reason: "index" | "probe";
  readonly contact?: Contact | undefined;
  readonly isMinority?: boolean;
  /** For a region that is lost or on standby, the regions that rank before it although they are farther away. */
  readonly nearerThan?: readonly string[];
}

export interface Missing {
  readonly region: string;
  readonly reason: string;
}

export interface Plan {
  readonly app: string;
  /** The only regions that the caller asks for. */
  readonly regions: readonly string[] | undefined;
  /** In order of preference. */
  readonly asks: readonly Ask[];
  /** These regions are asked only if none of `asks` has a healthy machine. */
  readonly fallback: readonly Ask[];
  /**
   * Further regions that may have the app, but cannot be asked. They count as missing whenever the fallback is needed.
   */
  readonly unverified: readonly Missing[];
  /** Regions of the index that are not asked, with the reason. */
  readonly unasked: readonly { readonly ask: Ask; readonly note: string }[];
  /** Regions that are already known to be missing. */
  readonly missing: readonly Missing[];
  /** True if all other regions are known not to have the app. */
  readonly complete: boolean;
  readonly requireLive: boolean;
  readonly maxAgeMs: number;
  /** How old a cached answer may be; 0 for none. Callers without an age limit get current answers. */
  readonly keptMaxMs: number;
  readonly wait: Token | undefined;
  readonly instancesMax: number;
  readonly endpointRules: EndpointRules;
  /** When the plan was made, by the monotonic clock. Its ages are as of this time. */
  readonly plannedMs: number;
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
  const wanted = options.regions === undefined ? undefined : new Set(options.regions);
  const isWanted = (region: string): boolean => wanted === undefined || wanted.has(region);
  const routes = view.fib.lookup(app);
  const indexed = routes
    .filter(({ region }) => isWanted(region))
    .map((route) => askOf(view, route.region, route, now, config));
  const unreliable = unreliableRegions(view, routes, options, now, config).filter(({ region }) => isWanted(region));
  // The awaited write may be in any region, so all of them are asked like indexed ones.
  const isWaiting = options.wait !== undefined;
  const isUrgent = ({ region }: Ask): boolean => isWaiting || view.unheard?.includes(region) === true;
  const probesOf = (candidates: readonly Ask[], max: number) => divide(order(view, app, candidates, options.near), max);
  const urgent = probesOf(unreliable.filter(isUrgent), isWaiting ? config.candidatesMax : config.probesMax);
  const { asks, unasked } = divide(order(view, app, [...indexed, ...urgent.asks], options.near), config.candidatesMax);
  const probes = probesOf(
    unreliable.filter((ask) => !isUrgent(ask)),
    config.probesMax,
  );
  const gaps = gapsOf(view, routes, wanted);
  return {
    app,
    regions: options.regions,
    // If there is no other region to ask, the fallback regions are asked straight away.
    asks: asks.length > 0 ? asks : probes.asks,
    fallback: asks.length > 0 ? probes.asks : [],
    unasked: unasked.filter(({ ask }) => ask.reason === "index"),
    // If the caller has named its regions, the gaps always count as missing, and otherwise only with the fallback.
    unverified: [...unprobed(probes.unasked), ...(wanted === undefined ? gaps : [])],
    missing: [...unprobed([...unasked, ...urgent.unasked]), ...(wanted === undefined ? [] : gaps)],
    complete: view.complete && view.regions.size > 0, // Without any known region the map is empty, not complete.
    requireLive: options.requireLive ?? false,
    maxAgeMs: options.maxAgeMs ?? Infinity,
    keptMaxMs: options.requireLive === true || options.wait !== undefined ? 0 : (options.maxAgeMs ?? 0),
    wait: options.wait,
    instancesMax: config.instancesMax,
    endpointRules: config.endpointRules,
    plannedMs: now.monotonicMs,
  };
}

function unprobed(unasked: Plan["unasked"]): Missing[] {
  return unasked.flatMap(({ ask, note }) => (ask.reason === "probe" ? { region: ask.region, reason: note } : []));
}

/**
 * The regions that have no route but could still have the app. These are regions whose heartbeats are overdue, whose
 * index entries may be outdated, or that have published more apps than the map holds. While the map is incomplete, all
 * regions qualify.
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
    .map((region) => askOf(view, region, undefined, now, config))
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

/**
 * Lists the regions that the lookup cannot cover. Without `wanted`, these are the expected regions that have never
 * published. With it, they are the wanted regions that are unknown, and the unwanted regions that have the app.
 */
function gapsOf(view: RouterView, routes: readonly Route[], wanted: ReadonlySet<string> | undefined): Missing[] {
  const routed = new Set(routes.map(({ region }) => region));
  const unpublished = (view.expected ?? []).filter((region) => !view.regions.has(region) && !routed.has(region));
  if (wanted === undefined)
    return unpublished.map((region) => ({ region, reason: "it has not published anything yet" }));
  const unknown = [...wanted].filter((region) => !view.regions.has(region) && !routed.has(region));
  const outside = [...routed].filter((region) => !wanted.has(region));
  return [
    ...unknown.map((region) => ({ region, reason: "unknown region" })),
    ...outside.map((region) => ({ region, reason: "has the app, but is not among the regions asked for" })),
  ];
}

function askOf(view: RouterView, region: string, route: Route | undefined, now: Now, config: RouterConfig): Ask {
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

/** Selects the first `asksMax` regions that have an address, and notes why each of the others is not asked. */
function divide(ordered: readonly Ask[], asksMax: number): Pick<Plan, "asks" | "unasked"> {
  const reachable = ordered.filter(({ apis }) => apis.length > 0);
  const asks = reachable.slice(0, asksMax);
  const overLimit = reachable
    .slice(asksMax)
    .map((ask) => ({ ask, note: `not asked: more than ${asksMax} candidates` }));
  const withoutAddress = ordered.filter(({ apis }) => apis.length === 0);
  return {
    asks,
    unasked: [...overLimit, ...withoutAddress.map((ask) => ({ ask, note: "not asked: no address known" }))],
  };
}

/**
 * Sorts by rank, distance and round-trip time, and breaks ties by a hash of the app's name. The age of a heartbeat is
 * ignored, because after a router's restart the first heartbeat to arrive would win. `contact` already says whether a
 * region is responding.
 */
function order(view: RouterView, app: string, asks: readonly Ask[], near: Near | undefined): Ask[] {
  const locationOf = (region: string): Location | undefined => view.regions.get(region)?.location;
  const turns = new Map(
    rendezvous(
      app,
      asks.map(({ region }) => region),
    ).map((region, turn) => [region, turn]),
  );
  const keyOf = (ask: Ask): readonly number[] => [
    rankOf(ask),
    distanceTo(ask.region, near, locationOf),
    rttRank(view.rttMs?.(ask.region)),
    turns.get(ask.region) ?? 0,
  ];
  const keyed = asks.map((ask) => ({ ask, key: keyOf(ask) }));
  // Compare nearness without the rank, which describes a region's health rather than its location.
  const placeOf = (key: readonly number[]): number[] => key.slice(1);
  return keyed
    .sort((a, b) => compareKeys(a.key, b.key))
    .map(({ ask, key }, at) => {
      if (ask.contact === undefined && ask.class !== "standby") return ask;
      // `keyed` was sorted in place, so its first `at` entries are the regions that rank before this one.
      const farther = keyed.slice(0, at).filter((other) => compareKeys(placeOf(key), placeOf(other.key)) < 0);
      return farther.length === 0 ? ask : { ...ask, nearerThan: farther.map((other) => other.ask.region) };
    });
}

function compareKeys(a: readonly number[], b: readonly number[]): number {
  const index = a.findIndex((value, i) => value !== b[i]);
  return index === -1 || (a[index] ?? 0) < (b[index] ?? 0) ? -1 : 1;
}
