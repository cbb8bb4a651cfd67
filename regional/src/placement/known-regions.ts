/**
 * Tells `/placement` what a worker knows about an app without asking a router. The worker has its own region's rows,
 * and a cache (the "view") of the other regions' rows for the apps that it subscribes to.
 *
 * The helpers from `region-labels.ts` leave a region's machines alone, and set only labels such as its age and grade.
 * A cached region's grade is `fresh` while a router is sending updates, and `stale` once they have stopped.
 */
import { appNameProblem, asAppError } from "@patina/base";
import type { PlacedRegion, ResolveOptions } from "@patina/placement";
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
      // `peek` subscribes, and returns what is cached so far without waiting.
      return appNameProblem(app) === undefined ? this.#options.view.peek(app, need) : undefined;
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown;
      return undefined;
    }
  }

  inOwnRegion(app: string): PlacedRegion | undefined {
    const { here, liveAge: routerLagAt } = this.#options.source.own(app, "rows");
    if (here === undefined) return undefined;
    // A worker whose replica is stale reads even its own region through a router. Only then is there a lag to report.
    const cameThroughRouter = routerLagAt !== undefined;
    return cameThroughRouter ? asReadThroughRouter(here, routerLagAt(this.#nowMs())) : here;
  }

  /** The regions of an app's cached snapshot, or undefined if the client's `options` rule out using it. */
  cached(snapshot: AppSnapshot, options: ResolveOptions): PlacedRegion[] | undefined {
    if (!snapshot.placement.complete || needsRouter(options)) return undefined;
    // A client must opt in to the cache with `max_age`. Counting an age as at least 1 ms makes the default of 0 fail.
    const { maxAgeMs = 0 } = options;
    const snapshotAgeMs = Math.max(1, snapshot.ageMs(this.#nowMs()));
    if (snapshotAgeMs > maxAgeMs) return undefined;
    // A region that a router keeps updating is as old as the snapshot. Any other region has an age of its own.
    return snapshot.placement.regions.map((it) =>
      this.#isUpdatedByRouter(it) ? asStillUpdated(it, snapshotAgeMs) : withPresentAge(it, snapshot, this.#nowMs()),
    );
  }

  #isUpdatedByRouter({ region, grade }: PlacedRegion): boolean {
    const isFromLocalReplica = region === this.#options.region && this.#options.staleMs() === 0;
    return !isFromLocalReplica && grade !== "stale";
  }

  /** All regions that the client accepts, including outdated ones. `reason` says why there is no newer data. */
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

/** A request that refuses cached data, waits for a particular write, or names its regions is left to a router. */
function needsRouter({ requireLive, wait, regions }: ResolveOptions): boolean {
  return requireLive === true || wait !== undefined || regions !== undefined;
}

function isRequested(region: string, { regions }: ResolveOptions): boolean {
  return regions === undefined || regions.includes(region);
}

export function isRecentEnough({ ageMs }: PlacedRegion, { requireLive, maxAgeMs = Infinity }: ResolveOptions): boolean {
  return ageMs <= (requireLive === true ? 0 : maxAgeMs);
}
