/**
 * What a worker knows about an app without asking a router, for `/placement`: its own region's rows, and the other
 * regions in its "view", the cache of the apps that it subscribes to.
 *
 * Each region in a response states its age and its origin. Its `source` is `kept` for cached data, or `index` if the
 * region is only known to have the app, and comes without machines. Its `grade` is `live` for data that was just read,
 * `fresh` for a cache that is being updated, and `stale` for last known data.
 */
import { appNameProblem, asAppError } from "@patina/base";
import type { PlacedRegion, Placement, ResolveOptions } from "@patina/placement";
import { aged, type Need, type AppSnapshot, type View, type WorkerSource } from "@patina/view";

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
   * without a subscription.
   */
  subscribe(app: string, need: Need = "rows"): AppSnapshot | undefined {
    try {
      return appNameProblem(app) === undefined ? this.#options.view.peek(app, need) : undefined;
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown;
      return undefined;
    }
  }

  /**
   * The app in this worker's region. A worker whose replica is stale may read even its own region through a router.
   * Only then is there a `routerLagAt`, and the data is flagged as cached, and is at least as old as that lag.
   */
  inOwnRegion(app: string): PlacedRegion | undefined {
    const { here, liveAge: routerLagAt } = this.#options.source.own(app, "rows");
    if (here === undefined || routerLagAt === undefined) return here;
    const ageMs = Math.max(here.ageMs, routerLagAt(this.#nowMs()));
    return { ...here, ageMs, source: "kept", grade: here.grade === "live" ? "fresh" : here.grade };
  }

  /** The regions of a snapshot of the view, if that is complete and the client accepts cached data of its age. */
  cached(snapshot: AppSnapshot, options: ResolveOptions): PlacedRegion[] | undefined {
    const { maxAgeMs = 0, requireLive, wait, regions } = options;
    if (!snapshot.placement.complete || requireLive === true) return undefined;
    if (wait !== undefined || regions !== undefined) return undefined;
    // Cached data is at least 1 ms old, so a request without `max_age` is never served from the cache.
    const ageMs = Math.max(1, snapshot.ageMs(this.#nowMs()));
    if (ageMs > maxAgeMs) return undefined;
    // A current local region, and any stale region, keeps its own age. The rest are marked as cached, with the view's
    // age.
    return snapshot.placement.regions.map((it): PlacedRegion => {
      const isCurrentLocalRegion = it.region === this.#options.region && this.#options.staleMs() === 0;
      if (isCurrentLocalRegion || it.grade === "stale") return aged(it, this.#nowMs() - snapshot.madeMs);
      return { ...it, grade: "fresh", source: "kept", ageMs };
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
        .map((it): PlacedRegion => {
          const wasAlreadyOld = it.ageMs > 0;
          if (wasAlreadyOld) return aged(it, nowMs - snapshot.madeMs);
          // The region was live when the snapshot was made, so its data is as old as the snapshot's.
          return { ...it, grade: "stale", source: "kept", ageMs: snapshot.ageMs(nowMs), note: reason };
        })
        .filter(({ ageMs }) => ageMs <= maxAgeMs);
    }
    const here = isRequested(ownRegion) ? this.inOwnRegion(app) : undefined;
    return here !== undefined && isRecentEnough(here, options) ? [here, ...remote] : remote;
  }

  /**
   * Improves a router's response with what this worker knows better: cached regions that the router cannot reach, and
   * the worker's own rows, which the index may not list yet.
   */
  improve(
    { app, regions, missing }: Placement,
    options: ResolveOptions,
    { prefersOwnRows }: { readonly prefersOwnRows: boolean },
  ): readonly PlacedRegion[] {
    const hasMachines = (region: string): boolean =>
      regions.some((it) => it.region === region && it.source !== "index");
    const unreached = missing.map(({ region }) => region).filter((region) => !hasMachines(region));
    const wanted = prefersOwnRows ? [this.#options.region, ...unreached] : unreached;
    if (wanted.length === 0) return regions;
    const betterRegions = this.lastKnown(app, options, "the router does not reach it").filter(
      ({ region, source }) => wanted.includes(region) && source !== "index",
    );
    return [...betterRegions, ...regions.filter(({ region }) => !betterRegions.some((it) => it.region === region))];
  }
}

export function isRecentEnough({ ageMs }: PlacedRegion, { requireLive, maxAgeMs = Infinity }: ResolveOptions): boolean {
  return ageMs <= (requireLive === true ? 0 : maxAgeMs);
}
