/**
 * Answers a router's `/placement` requests, which ask where an app's machines are. The global index supplies a plan of
 * which regions to ask, and their answers are merged into a placement.
 *
 * `resolve` asks the regions now, which for a subscribed app costs a few bytes each way. `fromCache` serves a request
 * with `max_age` from their cached states, if those are recent enough.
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
import type { AppSnapshot } from "../app-snapshot.js";
import type { View } from "../view.js";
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
  /** The present ages of its regions; undefined once it is outdated or too old. */
  readonly agesAt: (nowMs: number) => number[] | undefined;
}

export interface ResolverOptions extends RegionAskerOptions {
  readonly source: RouterSource;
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
   * Asks the regions. If nothing has changed, the result is `earlier`, a previous placement for the same request.
   * Throws `too-many`.
   */
  resolve(app: string, options: ResolveOptions, done: (resolved: Resolved) => void, earlier?: Placement): void {
    const { clock, source, view } = this.#options;
    const plan = source.plan(app, options);
    const stopWaiting = view.admitWaiting(); // Counts this request towards the limit on waiting requests.
    const finish = (answers: readonly RegionAnswer[]): void => {
      stopWaiting();
      done({ placement: mergeAnswers(plan, answers, clock.now(), earlier), corrections: correctionsOf(plan, answers) });
    };
    this.#trySubscribe(plan);
    // Ask the regions in `asks` first, and those in `fallback` only if the first have no healthy machine.
    this.#asker.askAll(plan, plan.asks, "not-found", (answers) => {
      if (!mustAskFallback(plan, answers)) return finish(answers);
      // If some region has the app (`here`), there is already a result, so the second round skips unresponsive regions.
      const progress = answers.some(({ outcome }) => outcome === "here") ? "found" : "not-found";
      this.#asker.askAll(plan, plan.fallback, progress, (more) => finish([...answers, ...more]));
    });
  }

  /** Returns undefined if any region has to be asked, or is known only from the index. */
  fromCache(app: string, options: ResolveOptions): CachedPlacement | undefined {
    const { clock, source } = this.#options;
    const plan = source.plan(app, options);
    // The request must accept cached ("kept") states, and no region may be listed from the index alone (`unasked`).
    const mayUseCache = plan.keptMaxMs > 0 && plan.unasked.length === 0;
    const snapshot = mayUseCache ? this.#trySubscribe(plan) : undefined;
    const answers = plan.asks.flatMap((ask) => this.#asker.cachedAnswer(plan, ask) ?? []);
    // There is no snapshot if the cache may not be used, or if the router could not subscribe to the app.
    if (snapshot === undefined || !areCachedAnswersEnough(plan, answers)) return undefined;

    const placement = mergeAnswers(plan, answers, clock.now());
    const agesAt = this.#agesWhileValid(app, placement, snapshot, plan.keptMaxMs);
    // `agesAt` updates only the ages, so the placement is reusable only if every region is labelled as cached.
    const isEntirelyFromCache = placement.regions.every((region) => region.source === "kept");
    return isEntirelyFromCache ? { placement, agesAt } : undefined;
  }

  /** Builds `agesAt`, with which a later request checks whether it can reuse the placement. */
  #agesWhileValid(app: string, placement: Placement, snapshot: AppSnapshot, maxMs: number): CachedPlacement["agesAt"] {
    const { links } = this.#options;
    const { planVersion } = links;
    const cached = placement.regions.map(({ region }) => {
      const { mirror } = links.to(region); // The connection to each region caches that region's apps in a `mirror`.
      return { mirror, entry: mirror.get(app) };
    });
    return (nowMs) => {
      // The placement is outdated if the app has changed, or the router would now choose or order regions differently.
      if (!snapshot.isCurrent(nowMs) || links.planVersion !== planVersion) return undefined;
      const ages = cached.map(({ mirror, entry }) => (entry === undefined ? Infinity : mirror.ageMs(entry, nowMs)));
      return ages.every((ageMs) => ageMs <= maxMs) ? ages : undefined;
    };
  }

  /**
   * Subscribes to the app, so that its last known machines remain if a region becomes unreachable. Returns a snapshot
   * that can later tell whether the app has changed. At the limit on subscriptions, the lookup works without one.
   */
  #trySubscribe({ app, asks }: Plan): AppSnapshot | undefined {
    if (asks.length === 0 || appNameProblem(app) !== undefined) return undefined;
    try {
      return this.#options.view.peek(app);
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
