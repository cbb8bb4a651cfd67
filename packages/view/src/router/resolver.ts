/**
 * Resolves `/placement` requests on a router. Without `max_age`, it asks every region in the lookup's plan for the
 * app's current state, which for a subscribed app costs a few bytes each way. With `max_age`, it uses the cached state
 * if that is recent enough.
 *
 * A lookup's plan comes from the index. It lists the regions to ask first (`asks`), those to ask if the first have no
 * healthy machine (`fallback`), and those that are not asked (`unasked`). Their answers are merged into a placement.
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
    this.#subscribeAndRead(plan);
    // The third argument of `askAll` says whether an earlier round of this lookup has found the app.
    this.#asker.askAll(plan, plan.asks, "not-found", (answers) => {
      if (!mustAskFallback(plan, answers)) return finish(answers);
      const progress = answers.some(({ outcome }) => outcome === "here") ? "found" : "not-found";
      this.#asker.askAll(plan, plan.fallback, progress, (more) => finish([...answers, ...more]));
    });
  }

  /** Returns undefined if any region has to be asked, or is known only from the index. */
  fromCache(app: string, options: ResolveOptions): CachedPlacement | undefined {
    const { clock, source } = this.#options;
    const plan = source.plan(app, options);
    // `keptMaxMs` is the greatest age that a cached state may have, and is 0 if the cache must not be used.
    const mayUseCache = plan.keptMaxMs > 0 && plan.unasked.length === 0;
    const snapshot = mayUseCache ? this.#subscribeAndRead(plan) : undefined;
    const answers = plan.asks.flatMap((ask) => this.#asker.cachedAnswer(plan, ask) ?? []);
    if (snapshot === undefined || !areCachedAnswersEnough(plan, answers)) return undefined;

    const placement = mergeAnswers(plan, answers, clock.now());
    const agesAt = this.#agesWhileValid(app, placement, snapshot, plan.keptMaxMs);
    const isEntirelyFromCache = placement.regions.every((region) => region.source === "kept");
    return isEntirelyFromCache ? { placement, agesAt } : undefined;
  }

  /**
   * Builds `agesAt`. A placement stays valid until the app changes, the router would choose or order its regions
   * differently (`planVersion`), or a region's state gets too old in the cache of its link (`mirror`).
   */
  #agesWhileValid(app: string, placement: Placement, snapshot: AppSnapshot, maxMs: number): CachedPlacement["agesAt"] {
    const { links } = this.#options;
    const { planVersion } = links;
    const cached = placement.regions.map(({ region }) => {
      const { mirror } = links.to(region);
      return { mirror, entry: mirror.get(app) };
    });
    return (nowMs) => {
      if (!snapshot.isCurrent(nowMs) || links.planVersion !== planVersion) return undefined;
      const ages = cached.map(({ mirror, entry }) => (entry === undefined ? Infinity : mirror.ageMs(entry, nowMs)));
      return ages.every((ageMs) => ageMs <= maxMs) ? ages : undefined;
    };
  }

  /**
   * Reads the app from the `view`, the router's cache of apps. That also subscribes to it, so that its last known
   * machines remain if a region becomes unreachable. If the view is full, the lookup works without a subscription.
   */
  #subscribeAndRead({ app, asks }: Plan): AppSnapshot | undefined {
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
