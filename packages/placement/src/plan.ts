/**
 * Decides which regions to ask about an app, in which order, and what an empty answer means.
 *
 *   FIB routes ──within `regions`──► asks, at most candidatesMax ──────► the rest: unasked, the index answers
 *   regions whose part of the map does not reach this router ──► asks, at most probesMax ──► the rest: missing
 *   other regions without a route whose part may be incomplete ──► fallback, at most probesMax ──► the rest: doubts
 *
 * All `asks` are asked in parallel. The `fallback` and the `doubts` count only while none of them has a passing machine.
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
  /** Refuses older data, in ms, from regions and the index, and allows cached answers up to this age. */
  readonly maxAgeMs?: number;
  /** Only answers that a region gives now. */
  readonly requireLive?: boolean;
  /** Asks every region, and each answers once it holds this write, since the index may not know the app yet. */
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
  /** Regions that may publish. One without any heartbeat counts as a gap. */
  readonly expected?: readonly string[];
  /** Round trips measured by this router. */
  readonly rttMs?: (region: string) => number | undefined;
  /** Undefined for a region that this router counts as live. */
  readonly contactOf?: (region: string) => Contact | undefined;
  /** True for a live region of which less than half of the agents is left. */
  readonly isMinority?: (region: string) => boolean;
  /** True for a region whose entries in the index may be outdated, whatever its heartbeats say. */
  readonly isDoubted?: (region: string) => boolean;
  /** Regions that answer this router, although its stale index lacks their heartbeats. Any app may have begun there. */
  readonly unheard?: readonly string[];
}

export interface Ask {
  readonly region: string;
  /** A region without any is not asked. */
  readonly apis: readonly string[];
  readonly grade: Exclude<Grade, "live">;
  readonly ageMs: number;
  /** The class from the index; undefined for a region without a route. */
  readonly class: PlacementClass | undefined;
  /** An answer of an older generation was rolled back, and is ignored. */
  readonly generation: number;
  readonly reason: "index" | "probe";
  readonly contact?: Contact | undefined;
  readonly isMinority?: boolean;
  /** For a region that is lost or on standby: those that rank before it, although it is nearer. */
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
  /** Asked only if none of `asks` has a passing machine. */
  readonly fallback: readonly Ask[];
  /** Further regions in doubt, which cannot be asked. They are missing whenever the fallback is needed. */
  readonly doubts: readonly Missing[];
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
  /** By the monotonic clock. Ages grow from here. */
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
  const doubtful = doubtfulRegions(view, routes, options, now, config).filter(({ region }) => isWanted(region));
  // The awaited write may be in any region, so all of them are asked like indexed ones.
  const isWaiting = options.wait !== undefined;
  const isUrgent = ({ region }: Ask): boolean => isWaiting || view.unheard?.includes(region) === true;
  const probesOf = (some: readonly Ask[], max: number) => divide(order(view, app, some, options.near), max);
  const urgent = probesOf(doubtful.filter(isUrgent), isWaiting ? config.candidatesMax : config.probesMax);
  const { asks, unasked } = divide(order(view, app, [...indexed, ...urgent.asks], options.near), config.candidatesMax);
  const probes = probesOf(
    doubtful.filter((ask) => !isUrgent(ask)),
    config.probesMax,
  );
  const gaps = gapsOf(view, routes, wanted);
  return {
    app,
    regions: options.regions,
    asks: asks.length > 0 ? asks : probes.asks,
    fallback: asks.length > 0 ? probes.asks : [],
    unasked: unasked.filter(({ ask }) => ask.reason === "index"),
    doubts: [...unprobed(probes.unasked), ...(wanted === undefined ? gaps : [])],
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
 * Regions without a route that could still have the app: silent and doubted ones, those that published more apps than the map has of them,
 * and all regions while the map is incomplete.
 */
function doubtfulRegions(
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
      const isDoubted = grade !== "fresh" || isPartial(view, region) || view.isDoubted?.(region) === true;
      return !view.complete || isDoubted || wait !== undefined;
    });
}

/** After its loss the index fills up region by region, and a region's own row may arrive before its apps. */
export function isPartial({ fib, regions }: RouterView, region: string): boolean {
  return fib.appsIn(region) < (regions.get(region)?.apps ?? 0);
}

function gapsOf(view: RouterView, routes: readonly Route[], wanted: ReadonlySet<string> | undefined): Missing[] {
  const routed = new Set(routes.map(({ region }) => region));
  const silent = (view.expected ?? []).filter((region) => !view.regions.has(region) && !routed.has(region));
  if (wanted === undefined) return silent.map((region) => ({ region, reason: "it has not published anything yet" }));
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

function divide(ordered: readonly Ask[], asksMax: number): Pick<Plan, "asks" | "unasked"> {
  const reachable = ordered.filter(({ apis }) => apis.length > 0);
  const asks = reachable.slice(0, asksMax);
  const overLimit = reachable
    .slice(asksMax)
    .map((ask) => ({ ask, note: `not asked: more than ${asksMax} candidates` }));
  const silent = ordered.filter(({ apis }) => apis.length === 0);
  return { asks, unasked: [...overLimit, ...silent.map((ask) => ({ ask, note: "not asked: no address known" }))] };
}

/**
 * Sorts by rank, distance and speed; then differently for each app, but always the same way. A heartbeat's age has no say: after a
 * router's restart the first heartbeat to arrive would win, and `contact` says whether a region answers.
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
  // The rank says how a region is, and not where.
  const placeOf = (key: readonly number[]): number[] => key.slice(1);
  return keyed
    .sort((a, b) => compareKeys(a.key, b.key))
    .map(({ ask, key }, at) => {
      if (ask.contact === undefined && ask.class !== "standby") return ask;
      const farther = keyed.slice(0, at).filter((other) => compareKeys(placeOf(key), placeOf(other.key)) < 0);
      return farther.length === 0 ? ask : { ...ask, nearerThan: farther.map((other) => other.ask.region) };
    });
}

function compareKeys(a: readonly number[], b: readonly number[]): number {
  const index = a.findIndex((value, i) => value !== b[i]);
  return index === -1 || (a[index] ?? 0) < (b[index] ?? 0) ? -1 : 1;
}
