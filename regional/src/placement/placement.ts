/**
 * Serves `/placement` on a worker, so that clients on the same host can resolve any app at one address. A placement is
 * the regions in which an app runs, with their machines. For `shop`, a worker in `iad` uses the first that applies:
 * 1. If `shop` has a healthy machine in `iad`, the response comes from that region alone.
 * 2. If the client accepts cached data, it comes from the "view", the cache of the apps that the worker subscribes to.
 * 3. The worker asks a router.
 * 4. If no router responds, it returns `iad` and the last known machines of other regions.
 */
import { type EndpointRules, listMachines } from "@patina/endpoints";
import { resolveOptions, settled as untilLoaded } from "@patina/view-io";
import {
  isWhole,
  nearestFirst,
  type PlacedRegion,
  type KnownApp,
  type Placement,
  type Question,
  type ResolveOptions,
  withAtMost,
  withEndpoints,
} from "@patina/placement";
import { monotonicMs } from "@patina/system";
import { ALL_OTHERS, placedHere, type WorkerSource } from "@patina/view";
import type { RegionParts } from "../machines/region-parts.js";
import { askRouters } from "./ask-routers.js";
import { isRecentEnough, KnownRegions, type KnownRegionsOptions } from "./known-regions.js";
import { selectOnlyRegion } from "./only-region.js";

/**
 * How a region is affected by an outage. `contact` is `lost` while it is cut off, `returning` for a while afterwards,
 * and normally undefined. `minority` means that fewer than half of its agents are left.
 */
type OutageStatus = Pick<PlacedRegion, "contact" | "minority">;

export interface PlacementRequest {
  readonly app: string;
  /** Include the machines of all regions. */
  readonly isEverywhere: boolean;
  /** The request's parameters, which are passed to the router. `near` defaults to this region. */
  readonly query: URLSearchParams;
}

const INSTANCES_MAX = 1000;

export interface PlacementFinderOptions extends KnownRegionsOptions {
  /** Reads an app's state (`part`) from this worker's replica. */
  readonly parts: Pick<RegionParts, "replyOf" | "hasSynced">;
  /** The connection to a router (`link`), and this region's apps (`own`) and outage status (`ownContact`). */
  readonly source: Pick<WorkerSource, "link" | "own" | "ownContact" | "whyNoRouter">;
  /** Whether this region is known to be the only one, in a fleet without routers. */
  readonly isWholeFleet: () => boolean;
  readonly rules: EndpointRules;
  /** Called when no router has responded. */
  readonly onFailure: () => void;
}

export class PlacementFinder {
  readonly #options: PlacementFinderOptions;
  /** Reads an app's regions from the local replica and the cache. `subscribe` adds an app and returns its entry. */
  readonly #knownRegions: KnownRegions;

  constructor(options: PlacementFinderOptions) {
    this.#options = options;
    this.#knownRegions = new KnownRegions(options, monotonicMs);
  }

  async find({ app, isEverywhere, query }: PlacementRequest): Promise<Placement> {
    const { source, staleMs, view } = this.#options;
    const { link } = source;
    if (this.#options.isWholeFleet()) return this.#inOnlyRegion(app, parseOptions(query));
    // If this worker's replica is stale, it subscribes to its own region ("own") at a router. Wait for that data.
    if (staleMs() > 0) {
      const subscription = this.#knownRegions.subscribe(app, "own");
      if (subscription?.isPending === true) await untilLoaded(view, app, "own");
    }

    // 1. This region alone.
    const localRegion = isEverywhere ? undefined : this.#usableLocalRegion(app, query);
    // The local response is incomplete, because the other regions have not been asked.
    const localPlacement = localRegion && this.#buildResponse(app, [localRegion], { complete: false, missing: [] });
    const ownStatus = this.#ownRegionStatus;
    const isLostOrReturning = ownStatus.contact !== undefined;
    const mayAnswerLocally = localPlacement !== undefined && !isLostOrReturning;
    if (mayAnswerLocally && (await this.#isEnoughLocally(localPlacement))) return localPlacement;

    // 2. The cache.
    const options = parseOptions(query);
    const cached = this.#subscribeAndReadCache(app, options);
    if (cached !== undefined) return cached;

    // 3. A router, unless the routers are known to be unresponsive, and the request would only time out.
    const answer = link.isSilent ? { reason: link.failure ?? "" } : await askRouters(this.#options, app, query);
    const hasRouterResponded = "result" in answer;
    if (hasRouterResponded) return this.#withLocalKnowledge(app, answer, options, localRegion, ownStatus);

    // 4. The last known machines.
    return this.#lastKnown(app, options, answer.reason);
  }

  /** Corrects a router's response where this worker knows better. */
  #withLocalKnowledge(
    app: string,
    answer: Placement,
    options: ResolveOptions,
    localRegion: PlacedRegion | undefined,
    ownStatus: OutageStatus,
  ): Placement {
    // Add cached regions that the router cannot reach, and local rows that its index may not list yet.
    const improved = this.#knownRegions.improve(answer, options, { prefersOwnRows: localRegion !== undefined });
    // For its own region, the worker's assessment replaces the router's.
    const regions = improved.map((it) => (it.region === this.#options.region ? withOutageStatus(it, ownStatus) : it));
    if (regions.length === 0) return answer;
    // The regions may have changed, so the router's endpoint list is dropped and computed again.
    const { endpoints: _routerEndpoints, ...rest } = answer;
    return { ...rest, ...this.#buildResponse(app, regions, answer, options) };
  }

  /** Builds the response in a fleet without routers, where this region is the only one. */
  #inOnlyRegion(app: string, options: ResolveOptions): Placement {
    const { region, source } = this.#options;
    const { regions, missing } = selectOnlyRegion(region, source.own(app, "rows"), options);
    // `wait` names a write that the client wants to see. The route removes it once that write has arrived.
    const lacksWrite = options.wait !== undefined;
    const complete = missing.length === 0 && !lacksWrite;
    const placement = this.#buildResponse(app, regions, { complete, missing }, options);
    return lacksWrite ? { ...placement, hasWaited: false } : placement;
  }

  /** Skips the local rows if they are too old for the client. A router may reach a more current agent of the region. */
  #usableLocalRegion(app: string, query: URLSearchParams): PlacedRegion | undefined {
    const localRegion = this.#knownRegions.inOwnRegion(app);
    if (localRegion === undefined) return undefined;
    const isTooOld = localRegion.ageMs > 0 && !isRecentEnough(localRegion, parseOptions(query));
    return isTooOld ? undefined : localRegion;
  }

  get #ownRegionStatus(): OutageStatus {
    const { source } = this.#options;
    const reachesRouter = source.link.failure === undefined;
    return source.ownContact(reachesRouter);
  }

  /**
   * Whether the local region's response is enough, which normally requires a healthy endpoint. Machines without
   * addresses suffice for an app that has no endpoint in any region, such as a queue consumer.
   */
  async #isEnoughLocally({ app, regions, endpoints = [] }: Placement): Promise<boolean> {
    const { rules, view } = this.#options;
    if (endpoints.some(({ health }) => health === "passing")) return true;
    const hasStartedMachine = regions[0]?.class === "serving";
    const runsWithoutAddresses = hasStartedMachine && listMachines(regions, rules).length === 0;
    if (!runsWithoutAddresses) return false;
    // Look for endpoints in other regions. If the app cannot be subscribed to, as in a full view, assume none.
    if (this.#knownRegions.subscribe(app, "endpoints") === undefined) return true;
    const inAllRegions = await untilLoaded(view, app, "endpoints");
    return (inAllRegions.endpoints()?.length ?? 0) === 0;
  }

  #subscribeAndReadCache(app: string, options: ResolveOptions): Placement | undefined {
    const cachedApp = this.#knownRegions.subscribe(app);
    if (cachedApp === undefined) return undefined;
    const regions = this.#knownRegions.cached(cachedApp, options);
    if (regions === undefined) return undefined;
    return this.#buildResponse(
      cachedApp.placement.app,
      regions,
      { complete: true, missing: [] },
      { near: options.near },
    );
  }

  /** Builds the incomplete response that is given when no router responds. */
  #lastKnown(app: string, options: ResolveOptions, reason: string): Placement {
    const regions = this.#knownRegions.lastKnown(app, options, reason);
    const cachedApp = this.#knownRegions.subscribe(app);
    // The endpoint list need not wait for further regions if the cached map of apps to regions is complete, or if the
    // cache itself expects no others, because a router has named this app's regions earlier.
    const isMapComplete = cachedApp?.hasPartialMap === false;
    const expectsNoOtherRegion = isMapComplete || cachedApp?.expectsNoOtherRegion;
    const missing = [{ region: ALL_OTHERS, reason }];
    return this.#buildResponse(app, regions, { complete: false, missing, expectsNoOtherRegion }, options);
  }

  /** Orders the regions by distance, limits their machines, and adds the lookup's result and its endpoint list. */
  #buildResponse(
    app: string,
    placedRegions: readonly PlacedRegion[],
    known: Pick<Placement, "complete" | "missing"> & Pick<KnownApp, "expectsNoOtherRegion">,
    { near, regions: requestedRegions }: Pick<Question, "near" | "regions"> = {},
  ): Placement {
    const { region: ownRegion, rules, view } = this.#options;
    const ordered = nearestFirst(placedRegions, near ?? ownRegion, (it) => view.regions.get(it));
    const regions = ordered.map((it) => withAtMost(it, INSTANCES_MAX, rules));
    const complete = known.complete && regions.every(isWhole);
    const resultIfEmpty = complete ? "absent" : "unknown";
    const result = regions.length > 0 ? "found" : resultIfEmpty;
    const placement = { app, result, complete, regions, missing: known.missing } as const;
    const { expectsNoOtherRegion } = known;
    return withEndpoints(
      { placement, expectsNoOtherRegion },
      { near, regions: requestedRegions },
      { rules, places: view.regions, ownRegion },
    );
  }

  // The rest serves the fast path, which caches responses as JSON text.

  /** True if this agent has all changes of its region, and the region does not count as lost or returning. */
  get isCurrent(): boolean {
    return (
      this.#options.parts.hasSynced() && this.#options.staleMs() === 0 && this.#ownRegionStatus.contact === undefined
    );
  }

  /**
   * Returns the response that `find` would give from this region alone, if it can be cached. It stays valid until the
   * app or `isWholeFleet` changes, or `isCurrent` becomes false.
   */
  cacheablePlacement(app: string): Placement | undefined {
    const { region, parts, isWholeFleet } = this.#options;
    const { part } = parts.replyOf(app);
    const here = part && placedHere(region, part, 0);
    // An age grows, and the records of machines that have moved between regions expire, so neither can be cached.
    if (here?.ageMs !== 0 || here.moves !== undefined) return undefined;
    const localPlacement = this.#buildResponse(app, [here], { complete: isWholeFleet(), missing: [] });
    return localPlacement.endpoints?.some(({ health }) => health === "passing") === true ? localPlacement : undefined;
  }
}

function withOutageStatus(region: PlacedRegion, status: OutageStatus): PlacedRegion {
  const { contact: _contact, minority: _minority, ...withoutStatus } = region;
  return { ...withoutStatus, ...status };
}

function parseOptions(query: URLSearchParams): ResolveOptions {
  return resolveOptions((name) => query.get(name) ?? undefined);
}
