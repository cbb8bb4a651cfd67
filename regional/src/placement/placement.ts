/**
 * Serves `/placement` on a worker, so that clients on the same host can resolve any app at one address. `find` tries
 * four sources in turn: the worker's own region, its view, a router, and finally whatever it last knew.
 *
 * `WorkerSource` makes the decisions of failover, such as borrowing the region, calling it lost, and keeping last known
 * machines. This file chooses the source that suits a request. The view alone cannot serve one without `max_age`,
 * because a router confirms its subscriptions from its own cache, without asking the regions.
 */
import { type EndpointRules, listMachines } from "@patina/endpoints";
import {
  asLastKnown,
  asLocalIf,
  type KnownApp,
  listsMachines,
  nearestFirst,
  type PlacedRegion,
  type Placement,
  placementOf,
  type ResolveOptions,
  UNKNOWN_REGION,
  UNWANTED_REGION,
  withAtMostMachines,
  withEndpoints,
} from "@patina/placement";
import { monotonicMs } from "@patina/system";
import { ALL_OTHERS, type AppSnapshot, toPlacedRegion, type View, withAddedAge, type WorkerSource } from "@patina/view";
import { parseResolveOptions, snapshotWhenLoaded } from "@patina/view-io";
import type { RegionAppStates } from "../machines/region-app-states.ts";
import { askRouters } from "./ask-routers.ts";

const INSTANCES_MAX = 1000;

interface PlacementRequest {
  readonly app: string;
  /** Include the machines of all regions. */
  readonly isEverywhere: boolean;
  /** The request's parameters, which are passed to the router. `near` defaults to this region. */
  readonly query: URLSearchParams;
}

interface PlacementFinderOptions {
  readonly region: string;
  readonly rules: EndpointRules;
  readonly view: View;
  readonly source: WorkerSource;
  readonly appStates: Pick<RegionAppStates, "replyOf" | "trackReplica">;
  /** How long this agent's replica has been stale or behind, or 0 if it is current. */
  readonly staleMs: () => number;
  /** Whether this region is known to be the only one, in a fleet without routers. */
  readonly isWholeFleet: () => boolean;
  /** Called when no router has responded. */
  readonly onFailure: () => void;
}

/** How much of the fleet a lookup has covered. */
type Coverage = Pick<Placement, "complete" | "missing" | "local"> &
  Pick<KnownApp, "hasPartialMap" | "expectsNoOtherRegion">;
type OutageStatus = Pick<PlacedRegion, "contact" | "minority">;

export class PlacementFinder {
  readonly #options: PlacementFinderOptions;

  constructor(options: PlacementFinderOptions) {
    this.#options = options;
  }

  async find({ app, isEverywhere, query }: PlacementRequest): Promise<Placement> {
    const { source, staleMs, view } = this.#options;
    const { link } = source;
    // While this worker's replica is stale, even its own region's machines come from a lender. Wait for them.
    if (staleMs() > 0 && view.subscribeIfPossible(app, "own")?.isPending === true)
      await snapshotWhenLoaded(view, app, "own");
    if (this.#options.isWholeFleet()) return this.#fromOnlyRegion(app, parseOptions(query));

    // A local app's endpoints depend on whether `near` is a region, and the worker learns the regions from a router.
    const localOptions = source.isLocal(app) ? parseOptions(query) : undefined;
    const isUnknownName = typeof localOptions?.near === "string" && !view.regions.has(localOptions.near);
    if (isUnknownName && view.subscribeIfPossible(app)?.isPending === true) await snapshotWhenLoaded(view, app);

    // 1. This region alone, unless the client wants all regions, or this region is in or just after an outage.
    // Only this worker knows which peers it cannot reach, so that knowledge has to correct a router's response too.
    const mayKnowBetter = !isEverywhere || staleMs() > 0;
    const here = mayKnowBetter ? this.#usableOwnRegion(app, query) : undefined;
    const localRegion = isEverywhere && here?.out?.unreached === undefined ? undefined : here;
    const ownStatus = this.#ownRegionStatus(here);
    if (!isEverywhere && localRegion !== undefined && ownStatus.contact === undefined) {
      const local = this.#build(app, [localRegion], { complete: false, missing: [] }, localOptions);
      if (await this.#isEnoughLocally(local)) return local;
    }

    // 2. The view, if it is recent enough for the client's `max_age`.
    const options = parseOptions(query);
    const cached = this.#fromView(app, options);
    if (cached !== undefined) return cached;

    // 3. A router. Skip the request if the routers are known to be unresponsive, because it would only time out.
    // The worker chooses a local app's endpoints itself, and without `near` the router is always told a region.
    if (localOptions !== undefined) query.delete("near");
    const answer = link.isTimingOut ? { reason: link.failure ?? "" } : await askRouters(this.#options, app, query);
    if ("result" in answer) return this.#fromRouter(answer, options, localRegion !== undefined, ownStatus);

    // 4. The last known machines.
    return this.#fromLastKnown(app, options, answer.reason);
  }

  /** True if this agent has all changes of its region, and the region is not in or just after an outage. */
  get mayReuseResponses(): boolean {
    const { appStates } = this.#options;
    return appStates.trackReplica().may("count-as-current") && this.#ownRegionStatus().contact === undefined;
  }

  /**
   * Returns the response that `find` would give from this region alone, or undefined if that response cannot be reused.
   * The response stays valid until the app or `isWholeFleet` changes, or `mayReuseResponses` becomes false.
   */
  cacheablePlacement(app: string): Placement | undefined {
    const { region, appStates, isWholeFleet } = this.#options;
    const { part } = appStates.replyOf(app);
    const replicaStaleMs = 0;
    const here = part && toPlacedRegion(region, part, replicaStaleMs);
    // A reused response must not change with time. An age above 0 would grow, and records of moves would expire.
    if (here?.ageMs !== 0 || here.moves !== undefined) return undefined;
    const localPlacement = this.#build(app, [here], { complete: isWholeFleet(), missing: [] });
    return hasHealthyEndpoint(localPlacement) ? localPlacement : undefined;
  }

  #fromOnlyRegion(app: string, options: ResolveOptions): Placement {
    const { regions, missing } = selectOnlyRegion(this.#options.region, this.#ownRegionState(app), options);
    // The HTTP route removes `wait` from the query once the write has arrived.
    const lacksWrite = options.wait !== undefined;
    const placement = this.#build(app, regions, { complete: !lacksWrite, missing }, options);
    return lacksWrite ? { ...placement, hasWaited: false } : placement;
  }

  /**
   * Returns this region's machines, unless they are too old for the client. A router may then reach a more current
   * agent of the region.
   */
  #usableOwnRegion(app: string, query: URLSearchParams): PlacedRegion | undefined {
    const { here } = this.#ownRegionState(app);
    const isTooOld = here !== undefined && here.ageMs > 0 && !isRecentEnough(here, parseOptions(query));
    return isTooOld ? undefined : here;
  }

  /**
   * This region is normally enough only if it has a healthy endpoint. But some apps, such as queue consumers, have no
   * endpoint in any region. For those, a started machine without an address is enough.
   */
  async #isEnoughLocally(local: Placement): Promise<boolean> {
    const { rules, view } = this.#options;
    if (hasHealthyEndpoint(local)) return true;
    const { app, regions } = local;
    const runsWithoutAddresses = regions[0]?.class === "serving" && listMachines(regions, rules).length === 0;
    if (!runsWithoutAddresses) return false;
    // Look for endpoints in other regions. If the view is full, assume that there are none.
    if (view.subscribeIfPossible(app, "endpoints") === undefined) return true;
    const inAllRegions = await snapshotWhenLoaded(view, app, "endpoints");
    return (inAllRegions.endpoints()?.length ?? 0) === 0;
  }

  /** Always subscribes to the app, so that the app stays known while the routers are down. */
  #fromView(app: string, options: ResolveOptions): Placement | undefined {
    const { region, staleMs } = this.#options;
    const snapshot = this.#options.view.subscribeIfPossible(app);
    const needsRouter = options.requireLive === true || options.wait !== undefined || options.regions !== undefined;
    if (snapshot?.placement.complete !== true || needsRouter) return undefined;
    // A snapshot counts as at least 1 ms old, so a client must opt in with `max_age`.
    const nowMs = monotonicMs();
    const ageMs = Math.max(1, snapshot.ageMs(nowMs));
    if (ageMs > (options.maxAgeMs ?? 0)) return undefined;
    const regions = snapshot.placement.regions.map((it): PlacedRegion => {
      const isFromReplica = it.region === region && staleMs() === 0;
      const hasOwnAge = isFromReplica || it.grade === "stale";
      return hasOwnAge ? withAddedAge(it, nowMs - snapshot.madeMs) : { ...it, grade: "fresh", source: "kept", ageMs };
    });
    return this.#build(app, regions, { complete: true, missing: [] }, options);
  }

  /**
   * Corrects a router's response where this worker knows better. For example, a worker in iad may have cached machines
   * of fra, which the router cannot reach, and rows in iad that the routers have not indexed.
   */
  #fromRouter(response: Placement, options: ResolveOptions, hasOwnRows: boolean, ownStatus: OutageStatus): Placement {
    const { region } = this.#options;
    const { app } = response;
    const betterKnown = [...(hasOwnRows ? [region] : []), ...unreachedRegions(response)];
    const known = betterKnown.length === 0 ? [] : this.#lastKnownRegions(app, options, "the router does not reach it");
    const fromWorker = known.filter((it) => betterKnown.includes(it.region) && listsMachines(it));
    const fromRouter = response.regions.filter((it) => !fromWorker.some((other) => other.region === it.region));
    const regions = [...fromWorker, ...fromRouter].map((it) =>
      it.region === region ? withOutageStatus(it, ownStatus) : it,
    );
    if (regions.length === 0) return response;
    // The regions may have changed, so the router's endpoint list is dropped and computed again.
    const { endpoints: routerEndpoints, ...rest } = response;
    // A router that withholds the list, although it names no missing region, cannot rule out further regions.
    const hasPartialMap = routerEndpoints === undefined && !response.complete && response.missing.length === 0;
    const rebuilt = this.#build(app, regions, { ...rest, hasPartialMap }, options);
    return rest.hasWaited === undefined ? rebuilt : { ...rebuilt, hasWaited: rest.hasWaited };
  }

  #fromLastKnown(app: string, options: ResolveOptions, reason: string): Placement {
    const regions = this.#lastKnownRegions(app, options, reason);
    const snapshot = this.#options.view.subscribeIfPossible(app);
    // The view sets `expectsNoOtherRegion` only once it has noticed that the routers are down.
    const expectsNoOtherRegion = snapshot?.hasPartialMap === false || snapshot?.expectsNoOtherRegion;
    const missing = [{ region: ALL_OTHERS, reason }];
    return this.#build(app, regions, { complete: false, missing, hasPartialMap: true, expectsNoOtherRegion }, options);
  }

  /** Returns the known regions that the client's `options` allow. `reason` says why there is no newer data. */
  #lastKnownRegions(app: string, options: ResolveOptions, reason: string): PlacedRegion[] {
    const { region } = this.#options;
    const snapshot = this.#options.view.subscribeIfPossible(app);
    const cached = snapshot === undefined || options.requireLive === true ? [] : lastKnownIn(snapshot, reason);
    return [this.#ownRegionState(app).here, ...cached.filter((it) => it.region !== region)]
      .filter((it) => it !== undefined)
      .filter((it) => (options.regions?.includes(it.region) ?? true) && isRecentEnough(it, options));
  }

  #ownRegionState(app: string): ReturnType<WorkerSource["ownRegionState"]> {
    const state = this.#options.source.ownRegionState(app, "rows");
    const { here, liveAge } = state;
    if (here === undefined || liveAge === undefined) return state;
    // Borrowed data is `fresh` at best.
    const grade = here.grade === "live" ? "fresh" : here.grade;
    return { ...state, here: { ...here, ageMs: Math.max(here.ageMs, liveAge(monotonicMs())), source: "kept", grade } };
  }

  #ownRegionStatus(here?: PlacedRegion): OutageStatus {
    const { source } = this.#options;
    return source.ownOutageLabels(source.link.failure === undefined, here);
  }

  /** Orders the regions by distance, limits their machines, and adds the lookup's result and its endpoint list. */
  #build(app: string, foundIn: readonly PlacedRegion[], coverage: Coverage, options: ResolveOptions = {}): Placement {
    const { region, rules, source, view } = this.#options;
    const { missing, hasPartialMap = false, expectsNoOtherRegion } = coverage;
    const ordered = nearestFirst(foundIn, options.near ?? region, (it) => view.regions.get(it));
    const regions = ordered.map((it) => withAtMostMachines(it, INSTANCES_MAX, rules));
    const isLocal = source.isLocal(app, coverage.local);
    const placement = asLocalIf(isLocal, placementOf(app, regions, missing, coverage.complete));
    return withEndpoints({ placement, hasPartialMap, expectsNoOtherRegion }, options, {
      rules,
      places: view.regions,
      ownRegion: region,
    });
  }
}

/**
 * Reports the same missing regions as a router would. For example, a client that asks for `iad` and `fra` gets the
 * machines in `iad`, and `fra` is missing as an unknown region.
 */
function selectOnlyRegion(
  region: string,
  { here, failure }: ReturnType<WorkerSource["ownRegionState"]>,
  options: ResolveOptions,
): Pick<Placement, "regions" | "missing"> {
  const requested = options.regions ?? [region];
  const missing = requested.filter((it) => it !== region).map((it) => ({ region: it, reason: UNKNOWN_REGION }));
  if (failure !== undefined) missing.push({ region, reason: failure });
  if (here === undefined) return { regions: [], missing };

  const isRequested = requested.includes(region);
  if (isRequested && isRecentEnough(here, options)) return { regions: [here], missing };
  const reason = isRequested ? "its machines are older than the request allows" : UNWANTED_REGION;
  return { regions: [], missing: [...missing, { region, reason }] };
}

/** A region that was current until the updates stopped is as old as the snapshot. The others keep their labels. */
function lastKnownIn(snapshot: AppSnapshot, reason: string): PlacedRegion[] {
  const nowMs = monotonicMs();
  return snapshot.placement.regions.map((it) =>
    it.ageMs > 0 ? withAddedAge(it, nowMs - snapshot.madeMs) : asLastKnown(it, snapshot.ageMs(nowMs), reason),
  );
}

/** The regions that the router reports as missing, and for which it has no last known machines either. */
function unreachedRegions({ regions, missing }: Placement): string[] {
  const isListed = (region: string): boolean => regions.some((it) => it.region === region && listsMachines(it));
  return missing.map(({ region }) => region).filter((region) => !isListed(region));
}

function withOutageStatus(region: PlacedRegion, status: OutageStatus): PlacedRegion {
  const { contact: _contact, minority: _minority, ...withoutStatus } = region;
  return { ...withoutStatus, ...status };
}

function isRecentEnough({ ageMs }: PlacedRegion, { requireLive, maxAgeMs = Infinity }: ResolveOptions): boolean {
  return ageMs <= (requireLive === true ? 0 : maxAgeMs);
}

function hasHealthyEndpoint({ endpoints = [] }: Placement): boolean {
  return endpoints.some(({ health }) => health === "passing");
}

function parseOptions(query: URLSearchParams): ResolveOptions {
  return parseResolveOptions((name) => query.get(name) ?? undefined);
}
