/**
 * Tells `/placement` what a worker knows about an app without asking a router. The worker has its own region's rows,
 * and a cache (the "view") of the other regions' rows for the apps that it subscribes to.
 *
 * Each returned region is labelled with its age and a grade. Data from a router is `fresh` while updates keep arriving
 * (`asStillUpdated`, `asReadThroughRouter`), and `stale` once they have stopped (`asLastKnown`).
 */
import { appNameProblem, asAppError } from "@patina/base";
import type { PlacedRegion, ResolveOptions } from "@patina/placement";
import type { DetailLevel, AppSnapshot, View, WorkerSource } from "@patina/view";
import { asLastKnown, asReadThroughRouter, asStillUpdated, withPresentAge } from "./region-labels.js";

export interface KnownRegionsOptions {
  /** This worker's region. */
  readonly region: string;
  /** How long this agent's replica has been stale, or 0 if it is current. */
  readonly staleMs: () => number;
  readonly view: View;
  /** Reads an app in this worker's region. */
  readonly source: Pick<WorkerSource, "ownRegionState">;
}

export class KnownRegions {
  readonly #options: KnownRegionsOptions;
  readonly #nowMs: () => number;

  constructor(options: KnownRegionsOptions, nowMs: () => number) {
    this.#options = options;
    this.#nowMs = nowMs;
  }

  /**
   * Subscribes to the app, so that the app stays known while the routers are down. Returns the cached snapshot, or
   * undefined if the name is invalid or the view is full. `need` says how much to cache, by default whole rows.
   */
  subscribe(app: string, need: DetailLevel = "rows"): AppSnapshot | undefined {
    try {
      // This returns what is cached so far, without waiting for a router.
      return appNameProblem(app) === undefined ? this.#options.view.subscribeAndRead(app, need) : undefined;
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown;
      return undefined;
    }
  }

  /** Returns the app's machines in this worker's region, or undefined if the app is not found here. */
  inOwnRegion(app: string): PlacedRegion | undefined {
    const { here, liveAge: routerLagAt } = this.#options.source.ownRegionState(app, "rows");
    if (here === undefined) return undefined;
    // A worker whose replica is stale reads even its own region through a router. Only then is `routerLagAt` set.
    const cameThroughRouter = routerLagAt !== undefined;
    return cameThroughRouter ? asReadThroughRouter(here, routerLagAt(this.#nowMs())) : here;
  }

  /** Returns the snapshot's regions, or undefined if the snapshot is incomplete or the client's options rule it out. */
  cachedIfAcceptable(snapshot: AppSnapshot, options: ResolveOptions): PlacedRegion[] | undefined {
    if (!snapshot.placement.complete || needsRouter(options)) return undefined;
    // A client must opt in to the cache with `max_age`. The snapshot counts as at least 1 ms old, so it is always too
    // old for the default `max_age` of 0.
    const { maxAgeMs = 0 } = options;
    const snapshotAgeMs = Math.max(1, snapshot.ageMs(this.#nowMs()));
    if (snapshotAgeMs > maxAgeMs) return undefined;
    // A region that a router keeps updating gets the snapshot's age. A stale region, or the region from the local
    // replica, has its own age.
    return snapshot.placement.regions.map((it) =>
      this.#isUpdatedByRouter(it) ? asStillUpdated(it, snapshotAgeMs) : withPresentAge(it, snapshot, this.#nowMs()),
    );
  }

  #isUpdatedByRouter({ region, grade }: PlacedRegion): boolean {
    const isFromLocalReplica = region === this.#options.region && this.#options.staleMs() === 0;
    return !isFromLocalReplica && grade !== "stale";
  }

  /** Returns the last known regions that the client's `options` allow. `reason` says why there is no newer data. */
  lastKnown(app: string, options: ResolveOptions, reason: string): PlacedRegion[] {
    const remote = this.#lastKnownRemote(app, options, reason);
    if (!isRequested(this.#options.region, options)) return remote;
    const here = this.inOwnRegion(app);
    return here !== undefined && isRecentEnough(here, options) ? [here, ...remote] : remote;
  }

  #lastKnownRemote(app: string, options: ResolveOptions, reason: string): PlacedRegion[] {
    const snapshot = this.subscribe(app);
    const nowMs = this.#nowMs();
    if (snapshot === undefined || options.requireLive === true) return [];
    return snapshot.placement.regions
      .filter(({ region }) => region !== this.#options.region && isRequested(region, options))
      .map((it) => asLastKnown(it, snapshot, nowMs, reason))
      .filter((it) => isRecentEnough(it, options));
  }
}

/** Whether the request must bypass the cache: it demands live data, waits for a write, or names its regions. */
function needsRouter({ requireLive, wait, regions }: ResolveOptions): boolean {
  return requireLive === true || wait !== undefined || regions !== undefined;
}

function isRequested(region: string, { regions }: ResolveOptions): boolean {
  return regions === undefined || regions.includes(region);
}

export function isRecentEnough({ ageMs }: PlacedRegion, { requireLive, maxAgeMs = Infinity }: ResolveOptions): boolean {
  return ageMs <= (requireLive === true ? 0 : maxAgeMs);
}
