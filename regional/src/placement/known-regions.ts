/**
 * What a worker knows about an app without asking a router, for `/placement`: its own region's rows, and the other
 * regions in its "view", the cache of the apps that it subscribes to.
 *
 * Each region in a response states its age and its origin. Its `source` is `kept` for cached data, or `index` if the
 * region is only known to have the app, and comes without machines. Its `grade` is `live` for data that was just read,
 * `fresh` for a cache that is being updated, and `stale` for last known data.
 *
 * The view returns an app as a "snapshot", whose regions have the ages that they had when it was built. A region that
 * was 5 s old in a snapshot built 2 s ago is therefore returned as 7 s old. A region that was receiving updates has
 * the age 0 there. Its real age is how far those updates may lag by now, which `snapshot.ageMs` computes.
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
    // A request that waits for a particular write, or that names its regions, is left to a router.
    if (wait !== undefined || regions !== undefined) return undefined;
    // Cached data is at least 1 ms old, so a request without `max_age` is never served from the cache.
    const updateLagMs = Math.max(1, snapshot.ageMs(this.#nowMs()));
    if (updateLagMs > maxAgeMs) return undefined;
    return snapshot.placement.regions.map((it): PlacedRegion => {
      const isCurrentLocalRegion = it.region === this.#options.region && this.#options.staleMs() === 0;
      const isUpdatedByRouter = !isCurrentLocalRegion && it.grade !== "stale";
      if (isUpdatedByRouter) return { ...it, grade: "fresh", source: "kept", ageMs: updateLagMs };
      const sinceSnapshotMs = this.#nowMs() - snapshot.madeMs;
      return aged(it, sinceSnapshotMs);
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

/** A snapshot's region with its present age, for when its updates have stopped. */
function asLastKnown(region: PlacedRegion, snapshot: AppSnapshot, nowMs: number, reason: string): PlacedRegion {
  const wasAlreadyOutdated = region.ageMs > 0;
  const sinceSnapshotMs = nowMs - snapshot.madeMs;
  if (wasAlreadyOutdated) return aged(region, sinceSnapshotMs);
  const updateLagMs = snapshot.ageMs(nowMs);
  return { ...region, grade: "stale", source: "kept", ageMs: updateLagMs, note: reason };
}

export function isRecentEnough({ ageMs }: PlacedRegion, { requireLive, maxAgeMs = Infinity }: ResolveOptions): boolean {
  return ageMs <= (requireLive === true ? 0 : maxAgeMs);
}
