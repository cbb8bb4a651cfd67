/**
 * Answers a router's `/placement` requests, which ask where an app's machines are. The global index supplies a plan of
 * which regions to ask, and their answers are merged into a placement.
 *
 * `resolve` asks the regions. `fromCache` uses only the router's cache, for a request whose `max_age` allows that.
 */
import { appNameProblem, asAppError } from "@patina/base";
import {
  type Correction,
  correctionsOf,
  mergeAnswers,
  needsFallback,
  type Placement,
  type Plan,
  type RegionAnswer,
  type ResolveOptions,
} from "@patina/placement";
import type { AppSnapshot, View } from "@patina/view";
import { RegionAsker, type RegionAskerOptions } from "./region-asker.js";
import type { RouterSource } from "./router-source.js";

export interface Resolved {
  readonly placement: Placement;
  /** The index entries that the regions' answers have contradicted. */
  readonly corrections: readonly Correction[];
}

/** A placement built from cached states alone. It can be served again with updated ages. */
export interface CachedPlacement {
  readonly placement: Placement;
  /** Returns the current age of each region's data, or undefined if the placement may no longer be served. */
  readonly agesAt: (nowMs: number) => number[] | undefined;
}

export interface ResolverOptions extends RegionAskerOptions {
  /** Plans which regions to ask. */
  readonly source: RouterSource;
  /** The router's cache of apps. */
  readonly view: View;
}

export class Resolver {
  readonly #options: ResolverOptions;
  readonly #asker: RegionAsker;

  constructor(options: ResolverOptions) {
    this.#options = options;
    this.#asker = new RegionAsker(options);
  }

  /**
   * Asks the regions, and calls `done` with the placement. `earlier` is a previous placement for the same request, and
   * is reused if nothing has changed. Throws `too-many` if too many requests are waiting.
   */
  resolve(app: string, options: ResolveOptions, done: (resolved: Resolved) => void, earlier?: Placement): void {
    const { clock, source, view } = this.#options;
    const plan = source.plan(app, options);
    const releaseWaitingSlot = view.acquireWaitingSlot();
    const finish = (answers: readonly RegionAnswer[]): void => {
      releaseWaitingSlot();
      done({ placement: mergeAnswers(plan, answers, clock.now(), earlier), corrections: correctionsOf(plan, answers) });
    };
    this.#trySubscribe(plan);
    // Ask the regions in `plan.asks`. If they have no healthy machine, also ask the regions in `plan.fallback`.
    // The argument "not-found" says that no region has reported the app so far.
    this.#asker.askAll(plan, plan.asks, "not-found", (answers) => {
      if (!mustAskFallback(plan, answers)) return finish(answers);
      // If a region has the app (`here`), the client gets a result anyway, so unresponsive fallback regions are
      // skipped.
      const progress = answers.some(({ outcome }) => outcome === "here") ? "found" : "not-found";
      this.#asker.askAll(plan, plan.fallback, progress, (more) => finish([...answers, ...more]));
    });
  }

  /**
   * Returns a placement if every region of the app has a cached state that is recent enough for the request
   * (`plan.keptMaxMs`). Otherwise returns undefined, and the caller has to use `resolve`.
   */
  fromCache(app: string, options: ResolveOptions): CachedPlacement | undefined {
    const { clock, source } = this.#options;
    const plan = source.plan(app, options);
    // `unasked` has the app's regions that the plan skips, for example for lack of an address. They are not cached.
    const mayUseCache = plan.keptMaxMs > 0 && plan.unasked.length === 0;
    const snapshot = mayUseCache ? this.#trySubscribe(plan) : undefined;
    const answers = plan.asks.flatMap((ask) => this.#asker.cachedAnswer(plan, ask) ?? []);
    // There is no snapshot if the cache may not be used, or if the router could not subscribe to the app.
    if (snapshot === undefined || !areCachedAnswersEnough(plan, answers)) return undefined;

    const placement = mergeAnswers(plan, answers, clock.now());
    const agesAt = this.#agesWhileValid(app, placement, snapshot, plan.keptMaxMs);
    // `agesAt` can only update the ages of cached states, so every region must come from the cache (`kept`).
    const isEntirelyFromCache = placement.regions.every((region) => region.source === "kept");
    return isEntirelyFromCache ? { placement, agesAt } : undefined;
  }

  /** Builds `agesAt`, with which a later request checks whether it can reuse the placement. */
  #agesWhileValid(app: string, placement: Placement, snapshot: AppSnapshot, maxMs: number): CachedPlacement["agesAt"] {
    const { links } = this.#options;
    const { planVersion } = links;
    const cached = placement.regions.map(({ region }) => {
      // The connection to each region caches that region's apps in a `mirror`.
      const { mirror } = links.getOrOpen(region);
      return { mirror, entry: mirror.get(app) };
    });
    return (nowMs) => {
      // The placement is outdated if the app has changed, or the router would now choose or order regions differently.
      if (!snapshot.touchAndCheckServable(nowMs) || links.planVersion !== planVersion) return undefined;
      const ages = cached.map(({ mirror, entry }) => (entry === undefined ? Infinity : mirror.ageMs(entry, nowMs)));
      return ages.every((ageMs) => ageMs <= maxMs) ? ages : undefined;
    };
  }

  /**
   * Subscribes to the app, so that the router keeps its machines if a region becomes unreachable. Returns a snapshot,
   * which can later tell whether the app has changed. Returns undefined if there is nothing to subscribe to, or if the
   * router has too many subscriptions.
   */
  #trySubscribe({ app, asks }: Plan): AppSnapshot | undefined {
    if (asks.length === 0 || appNameProblem(app) !== undefined) return undefined;
    try {
      return this.#options.view.subscribeAndRead(app);
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown;
      return undefined;
    }
  }
}

function mustAskFallback(plan: Plan, answers: readonly RegionAnswer[]): boolean {
  return plan.fallback.length > 0 && needsFallback(plan, answers);
}

function areCachedAnswersEnough(plan: Plan, answers: readonly RegionAnswer[]): boolean {
  const isAnyRegionUncached = answers.length < plan.asks.length;
  if (isAnyRegionUncached) return false;
  const allHaveAppAndAreCurrent = answers.every((answer) => answer.outcome === "here" && answer.isBehind !== true);
  return allHaveAppAndAreCurrent && !mustAskFallback(plan, answers);
}
