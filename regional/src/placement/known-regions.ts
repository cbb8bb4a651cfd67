/**
 * Tells `/placement` what a worker knows about an app without asking a router. The worker has its own region's rows,
 * and a cache (the "view") of the other regions' rows for the apps that it subscribes to. Each returned region is
 * labelled with where its data comes from, and how old it is.
 */
import { appNameProblem, asAppError } from "@patina/base";
import type { PlacedRegion, Placement, ResolveOptions } from "@patina/placement";
import type { Need, AppSnapshot, View, WorkerSource } from "@patina/view";
import { asLastKnown, asReadThroughRouter, asStillUpdated, withPresentAge } from "./region-labels.js";

export interface KnownRegionsOptions {
  /** This worker's region. */
  readonly region: string;
  /** How long this agent's replica has been stale, or 0 if it is current. */
  readonly staleMs: () => number;
  readonly view: View;
  /** Reads an app in this worker's region. */
  readonly source: Pick<WorkerSource, "own">;
}

export class KnownRegions {
  readonly #options: KnownRegionsOptions;
  readonly #nowMs: () => number;

  constructor(options: KnownRegionsOptions, nowMs: () => number) {
    this.#options = options;
    this.#nowMs = nowMs;
  }

  /**
   * Subscribes to the app, so that it stays known while the routers are down. If the view is full, the lookup continues
   * without a subscription. `need` says how much to cache, and defaults to the machines' whole rows.
   */
  subscribe(app: string, need: Need = "rows"): AppSnapshot | undefined {
    try {
      return appNameProblem(app) === undefined ? this.#options.view.peek(app, need) : undefined;
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown;
      return undefined;
    }
  }

  inOwnRegion(app: string): PlacedRegion | undefined {
    const { here, liveAge: routerLagAt } = this.#options.source.own(app, "rows");
    if (here === undefined) return undefined;
    // A worker whose replica is stale reads even its own region through a router.
    const cameThroughRouter = routerLagAt !== undefined;
    return cameThroughRouter ? asReadThroughRouter(here, routerLagAt(this.#nowMs())) : here;
  }

  /** The regions of a snapshot of the view, if that is complete and the client accepts cached data of its age. */
  cached(snapshot: AppSnapshot, options: ResolveOptions): PlacedRegion[] | undefined {
    const { maxAgeMs = 0, requireLive, wait, regions } = options;
    if (!snapshot.placement.complete || requireLive === true) return undefined;
    // A request that waits for a particular write, or that names its regions, is left to a router.
    if (wait !== undefined || regions !== undefined) return undefined;
    // Cached data is at least 1 ms old, so a request without `max_age` is never served from the cache.
    const updateLagMs = Math.max(1, snapshot.ageMs(this.#nowMs()));
    if (updateLagMs > maxAgeMs) return undefined;
    return snapshot.placement.regions.map((it): PlacedRegion => {
      const isCurrentLocalRegion = it.region === this.#options.region && this.#options.staleMs() === 0;
      const isUpdatedByRouter = !isCurrentLocalRegion && it.grade !== "stale";
      if (isUpdatedByRouter) return asStillUpdated(it, updateLagMs);
      return withPresentAge(it, snapshot, this.#nowMs());
    });
  }

  /** All regions that the client accepts, including outdated ones. `reason` says why there is no newer data. */
  lastKnown(app: string, options: ResolveOptions, reason: string): PlacedRegion[] {
    const { maxAgeMs = Infinity, requireLive, regions } = options;
    const { region: ownRegion } = this.#options;
    const snapshot = this.subscribe(app);
    const nowMs = this.#nowMs();
    const isRequested = (region: string): boolean => regions === undefined || regions.includes(region);
    let remote: PlacedRegion[] = [];
    if (snapshot !== undefined && requireLive !== true) {
      remote = snapshot.placement.regions
        .filter(({ region }) => region !== ownRegion && isRequested(region))
        .map((it) => asLastKnown(it, snapshot, nowMs, reason))
        .filter(({ ageMs }) => ageMs <= maxAgeMs);
    }
    const here = isRequested(ownRegion) ? this.inOwnRegion(app) : undefined;
    return here !== undefined && isRecentEnough(here, options) ? [here, ...remote] : remote;
  }

  /**
   * Improves a router's response with what this worker knows better: cached regions that the router cannot reach, and
   * the worker's own rows, which the routers' index of apps may not list yet.
   */
  improve(
    { app, regions, missing }: Placement,
    options: ResolveOptions,
    { prefersOwnRows }: { readonly prefersOwnRows: boolean },
  ): readonly PlacedRegion[] {
    const isListed = (region: string): boolean => regions.some((it) => it.region === region && listsMachines(it));
    const unreached = missing.map(({ region }) => region).filter((region) => !isListed(region));
    const wanted = prefersOwnRows ? [this.#options.region, ...unreached] : unreached;
    if (wanted.length === 0) return regions;
    const knownHere = this.lastKnown(app, options, "the router does not reach it");
    const fromWorker = knownHere.filter((it) => wanted.includes(it.region) && listsMachines(it));
    const fromRouter = regions.filter(({ region }) => !fromWorker.some((it) => it.region === region));
    return [...fromWorker, ...fromRouter];
  }
}

/** A region that is known only from the routers' index of apps comes without its machines. */
function listsMachines({ source }: PlacedRegion): boolean {
  return source !== "index";
}

export function isRecentEnough({ ageMs }: PlacedRegion, { requireLive, maxAgeMs = Infinity }: ResolveOptions): boolean {
  return ageMs <= (requireLive === true ? 0 : maxAgeMs);
}
