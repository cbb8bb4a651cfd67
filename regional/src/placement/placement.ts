/**
 * Serves `/placement` on a worker, so that clients on the same host can resolve any app at one address. If the app has
 * a healthy machine in the worker's own region, the response comes from that region alone. Otherwise, the worker uses
 * its view (the cache of the apps that it subscribes to) if the client accepts cached data, or else asks a router. If
 * no router responds, it returns its own region and the last known machines of other regions.
 */
import { PatinaClient } from "@patina/api";
import { appNameProblem, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { type EndpointRules, listMachines } from "@patina/endpoints";
import { requestAny, resolveOptions, settled } from "@patina/view-io";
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
import { aged, ALL_OTHERS, placedHere, type Need, type AppSnapshot, type View, type WorkerSource } from "@patina/view";
import type { RegionParts } from "../machines/region-parts.js";

export interface PlacementRequest {
  readonly app: string;
  /** Include the machines of all regions. */
  readonly isEverywhere: boolean;
  /** The request's parameters, which are passed to the router. `near` defaults to this region. */
  readonly query: URLSearchParams;
}

const INSTANCES_MAX = 1000;
/** This is longer than a router needs to query its regions. */
const ROUTER_TIMEOUT_MS = 3000;

export interface PlacementFinderOptions {
  readonly region: string;
  readonly parts: Pick<RegionParts, "replyOf" | "hasSynced">;
  /** How long this agent's replica has been stale, or 0 if it is current. See `OwnRegion.staleMs`. */
  readonly staleMs: () => number;
  readonly view: View;
  readonly source: Pick<WorkerSource, "link" | "own" | "ownContact" | "whyNoRouter">;
  /** Whether this region is known to be the only one, in a fleet without routers. See `OwnRegion.isWholeFleet`. */
  readonly isWholeFleet: () => boolean;
  readonly rules: EndpointRules;
  /** Called when no router has responded. */
  readonly onFailure: () => void;
}

export class PlacementFinder {
  readonly #options: PlacementFinderOptions;

  constructor(options: PlacementFinderOptions) {
    this.#options = options;
  }

  /** True if this agent has all changes of its region, and the region does not count as lost or returning. */
  get isCurrent(): boolean {
    return (
      this.#options.parts.hasSynced() && this.#options.staleMs() === 0 && this.#ownRegionStatus.contact === undefined
    );
  }

  /**
   * This worker's assessment of its own region: whether it is lost or returning (`contact`), and whether only a
   * minority of its agents is left.
   */
  get #ownRegionStatus(): Pick<PlacedRegion, "contact" | "minority"> {
    const { source } = this.#options;
    return source.ownContact(source.link.failure === undefined);
  }

  /**
   * Returns the response that `find` would give from this region alone, if it can be cached. It stays valid until the
   * app or `isWholeFleet` changes, or `isCurrent` becomes false.
   */
  cacheablePlacement(app: string): Placement | undefined {
    const { region, parts, isWholeFleet } = this.#options;
    const { part } = parts.replyOf(app);
    const here = part && placedHere(region, part, 0);
    // Ages and notes about moves change with time, so a response that has either cannot be cached.
    if (here?.ageMs !== 0 || here.moves !== undefined) return undefined;
    const localPlacement = this.#placement(app, [here], { complete: isWholeFleet(), missing: [] });
    return localPlacement.endpoints?.some(({ health }) => health === "passing") === true ? localPlacement : undefined;
  }

  async find({ app, isEverywhere, query }: PlacementRequest): Promise<Placement> {
    const { region, source, staleMs, view } = this.#options;
    const { link } = source;
    if (this.#options.isWholeFleet()) return this.#inOnlyRegion(app, optionsOf(query));
    // A stale worker reads its own region through a router, so wait until that data has arrived.
    if (staleMs() > 0 && this.#subscribe(app, "own")?.isPending === true) await settled(view, app, "own");
    const placed = isEverywhere ? undefined : this.#inOwnRegion(app);
    // Skip the local rows if they are too old for the client. A router may reach a more current agent of this region.
    const here = placed !== undefined && placed.ageMs > 0 && !accepts(optionsOf(query), placed) ? undefined : placed;
    // The local response is incomplete, because the other regions have not been asked.
    const localPlacement = here && this.#placement(app, [here], { complete: false, missing: [] });
    const ownStatus = this.#ownRegionStatus;
    if (
      ownStatus.contact === undefined &&
      localPlacement !== undefined &&
      (await this.#isEnoughLocally(localPlacement))
    )
      return localPlacement;
    const options = optionsOf(query);
    const cached = this.#fromCache(this.#subscribe(app), options);
    if (cached !== undefined) return cached;
    // Routers that are known to be unresponsive are not asked, because the request would only time out.
    const answer = link.isSilent ? { reason: link.failure ?? "" } : await this.#askRouters(app, query);
    if (!("result" in answer)) return this.#lastKnown(app, options, answer.reason);
    // For its own region, the worker's assessment replaces the router's.
    const regions = this.#amended(answer, options, here !== undefined).map((it): PlacedRegion => {
      if (it.region !== region) return it;
      const { contact: _contact, minority: _minority, ...withoutStatus } = it;
      return { ...withoutStatus, ...ownStatus };
    });
    if (regions.length === 0) return answer;
    const { endpoints: _beforeAmending, ...rest } = answer;
    return { ...rest, ...this.#placement(app, regions, answer, options) };
  }

  /**
   * Builds the response in a standalone fleet, where this region is the only one. It reports the same missing regions
   * as a router would.
   */
  #inOnlyRegion(app: string, options: ResolveOptions): Placement {
    const { region, source } = this.#options;
    const { here, failure } = source.own(app, "rows");
    const requestedRegions = options.regions ?? [region];
    const missing = requestedRegions
      .filter((it) => it !== region)
      .map((it) => ({ region: it, reason: "unknown region" }));
    const regions: PlacedRegion[] = [];
    if (failure !== undefined) missing.push({ region, reason: failure });
    if (here !== undefined) {
      if (!requestedRegions.includes(region))
        missing.push({ region, reason: "has the app, but is not among the regions asked for" });
      else if (accepts(options, here)) regions.push(here);
      else missing.push({ region, reason: "its machines are older than the request allows" });
    }
    // The route removes `wait` from the query once the write has arrived.
    const lacksWrite = options.wait !== undefined;
    const placement = this.#placement(
      app,
      regions,
      { complete: missing.length === 0 && !lacksWrite, missing },
      options,
    );
    return lacksWrite ? { ...placement, hasWaited: false } : placement;
  }

  /**
   * The app in this worker's region. If a stale worker has read it through a router, it is flagged as cached (`kept`),
   * and its age includes that detour.
   */
  #inOwnRegion(app: string): PlacedRegion | undefined {
    const { here, liveAge } = this.#options.source.own(app, "rows");
    if (here === undefined || liveAge === undefined) return here;
    const ageMs = Math.max(here.ageMs, liveAge(monotonicMs()));
    return { ...here, ageMs, source: "kept", grade: here.grade === "live" ? "fresh" : here.grade };
  }

  /**
   * Whether the local region's response is enough, which normally requires a healthy endpoint. Machines without
   * addresses suffice for an app that has no endpoint in any region, such as a queue consumer.
   */
  async #isEnoughLocally({ app, regions, endpoints = [] }: Placement): Promise<boolean> {
    const { rules, view } = this.#options;
    if (endpoints.some(({ health }) => health === "passing")) return true;
    if (regions[0]?.class !== "serving" || listMachines(regions, rules).length > 0) return false;
    const snapshot = this.#subscribe(app, "endpoints") && (await settled(view, app, "endpoints"));
    return (snapshot?.endpoints()?.length ?? 0) === 0;
  }

  /**
   * Improves a router's response with what this worker knows better: cached regions that the router cannot reach, and
   * the worker's own rows, which the index may not list yet.
   */
  #amended(
    { app, regions, missing }: Placement,
    options: ResolveOptions,
    prefersOwn: boolean,
  ): readonly PlacedRegion[] {
    // A region whose source is `index` is only known to have the app, and comes without machines.
    const unreached = missing
      .map(({ region }) => region)
      .filter((region) => !regions.some((it) => it.region === region && it.source !== "index"));
    const wanted = prefersOwn ? [this.#options.region, ...unreached] : unreached;
    if (wanted.length === 0) return regions;
    const betterRegions = this.#knownRegions(app, options, "the router does not reach it").filter(
      ({ region, source }) => wanted.includes(region) && source !== "index",
    );
    return [...betterRegions, ...regions.filter(({ region }) => !betterRegions.some((it) => it.region === region))];
  }

  /**
   * Subscribes to the app, so that it stays known while the routers are down. If the view is full, the lookup continues
   * without a subscription.
   */
  #subscribe(app: string, need: Need = "rows"): AppSnapshot | undefined {
    try {
      return appNameProblem(app) === undefined ? this.#options.view.peek(app, need) : undefined;
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown;
      return undefined;
    }
  }

  /** Builds the response from the view, if that is complete and the client accepts its age. */
  #fromCache(
    snapshot: AppSnapshot | undefined,
    { maxAgeMs = 0, requireLive, wait, regions, near }: ResolveOptions,
  ): Placement | undefined {
    if (snapshot?.placement.complete !== true || requireLive === true || wait !== undefined || regions !== undefined)
      return undefined;
    // Cached data is at least 1 ms old, so a request without `max_age` is never served from the cache.
    const ageMs = Math.max(1, snapshot.ageMs(monotonicMs()));
    if (ageMs > maxAgeMs) return undefined;
    // A current local region, and any stale region, keeps its own age. The rest are marked as cached, with the view's
    // age.
    const kept = snapshot.placement.regions.map((it): PlacedRegion =>
      (it.region === this.#options.region && this.#options.staleMs() === 0) || it.grade === "stale"
        ? aged(it, monotonicMs() - snapshot.madeMs)
        : { ...it, grade: "fresh", source: "kept", ageMs },
    );
    return this.#placement(snapshot.placement.app, kept, { complete: true, missing: [] }, { near });
  }

  /** Builds the incomplete response that is given when no router responds. */
  #lastKnown(app: string, options: ResolveOptions, reason: string): Placement {
    const regions = this.#knownRegions(app, options, reason);
    const snapshot = this.#subscribe(app);
    const expectsNoOtherRegion = snapshot?.hasPartialMap === false || snapshot?.expectsNoOtherRegion;
    const missing = [{ region: ALL_OTHERS, reason }];
    return this.#placement(app, regions, { complete: false, missing, expectsNoOtherRegion }, options);
  }

  /**
   * The regions that are known without asking a router: this worker's own region, and the other regions in the view.
   */
  #knownRegions(app: string, options: ResolveOptions, reason: string): PlacedRegion[] {
    const { maxAgeMs = Infinity, requireLive, regions } = options;
    const { region: ownRegion } = this.#options;
    const snapshot = this.#subscribe(app);
    const nowMs = monotonicMs();
    const remote = (requireLive === true ? [] : (snapshot?.placement.regions ?? []))
      .filter(({ region }) => region !== ownRegion && regions?.includes(region) !== false)
      .map((it): PlacedRegion => {
        // A region with an age only grows older. One that was live is now reported as last known, with the view's age.
        if (it.ageMs > 0 || snapshot === undefined) return aged(it, nowMs - (snapshot?.madeMs ?? nowMs));
        return { ...it, grade: "stale", source: "kept", ageMs: snapshot.ageMs(nowMs), note: reason };
      })
      .filter(({ ageMs }) => ageMs <= maxAgeMs);
    const here = regions?.includes(ownRegion) === false ? undefined : this.#inOwnRegion(app);
    return here === undefined || !accepts(options, here) ? remote : [here, ...remote];
  }

  /** Orders the regions by distance, limits their machines, and adds the lookup's result and its endpoint list. */
  #placement(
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

  async #askRouters(app: string, query: URLSearchParams): Promise<Placement | { readonly reason: string }> {
    const { region, source, onFailure } = this.#options;
    // `everywhere` is dropped, because a router always searches all regions. Reversing makes the first of any repeated
    // parameters win.
    const parameters = { near: region, ...Object.fromEntries([...query].reverse()), everywhere: undefined };
    const reasons: string[] = [];
    const ask = async (api: string, signal: AbortSignal): Promise<Placement> => {
      const router = new PatinaClient(api, { timeoutMs: ROUTER_TIMEOUT_MS });
      return router.call(API.getPlacement, { path: { app }, query: parameters, signal });
    };
    // Decides whether an error is specific to one router, so that the next router is worth trying.
    const isOfOneAgent = (thrown: unknown): boolean => {
      reasons.push(asAppError(thrown).message);
      return asAppError(thrown).code !== "bad-request"; // Another router would refuse an invalid request, too.
    };
    try {
      return await requestAny(source.link, ask, { isOfOneAgent });
    } catch (thrown) {
      if (asAppError(thrown).code === "bad-request") throw thrown;
      onFailure();
      return { reason: reasons.join("; ") || source.whyNoRouter };
    }
  }
}

function optionsOf(query: URLSearchParams): ResolveOptions {
  return resolveOptions((name) => query.get(name) ?? undefined);
}

/** Whether the region's data is recent enough for the request. */
function accepts({ requireLive, maxAgeMs = Infinity }: ResolveOptions, { ageMs }: PlacedRegion): boolean {
  return ageMs <= (requireLive === true ? 0 : maxAgeMs);
}
