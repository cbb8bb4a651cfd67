/**
 * Builds a router's cached result for one app. If the router's index lists `shop` in iad and fra, this subscribes to
 * `shop` over the connections (links) to both regions, and merges the machines that they have sent so far. It never
 * waits: if fra has not responded yet, the result is marked as pending, and is built again when fra responds.
 */
import { type Correction, correctionsOf, mergeRegions, type Plan, type PlannedRequest } from "@patina/placement";
import { type DetailLevel, snapshotAgeFunction, type SnapshotData } from "@patina/view";
import { CollectedRegions, type CollectOptions } from "./collected-regions.js";
import type { FallbackRegions } from "./fallback-regions.js";
import type { RegionLinks } from "./region-links.js";
import type { RegionalSubscriptions } from "./regional-subscriptions.js";

export interface RouterComposerOptions extends CollectOptions {
  readonly links: RegionLinks;
  /** Called when a region does not have an app that the index lists for it. */
  readonly onCorrection: (correction: Correction) => void;
}

/**
 * How soon a result expires if its plan has skipped a region (`unasked`), for lack of an address or because there were
 * too many regions. If the address arrives later, the app does not change, so only this expiry causes a new plan.
 */
const UNASKED_AGAIN_MS = 1000;

export class RouterComposer {
  readonly #options: RouterComposerOptions;
  readonly #subscriptions: RegionalSubscriptions;
  readonly #fallback: FallbackRegions;

  constructor(options: RouterComposerOptions, subscriptions: RegionalSubscriptions, fallback: FallbackRegions) {
    this.#options = options;
    this.#subscriptions = subscriptions;
    this.#fallback = fallback;
  }

  /** Returns the app's result from the regions in `plan`. `need` says whether the result must have whole rows. */
  compose(app: string, need: DetailLevel, plan: Plan): SnapshotData {
    const responses = new CollectedRegions(app, need, this.#options);
    if (plan.unasked.length > 0) responses.expireBy(plan.plannedMs + UNASKED_AGAIN_MS);

    const indexedRegions = plan.asks;
    for (const ask of indexedRegions) this.#subscribeAndCollect(app, ask, responses);
    // If those regions have no healthy machine, also search the regions for which the index may be outdated.
    const fallbackRegions = this.#fallback.choose(app, plan, responses);
    for (const ask of fallbackRegions) this.#subscribeAndCollect(app, ask, responses);

    this.#replaceSubscribedRegions(app, [...indexedRegions, ...fallbackRegions]);
    return this.#merge(app, plan, responses);
  }

  #subscribeAndCollect(app: string, ask: PlannedRequest, responses: CollectedRegions): void {
    const link = this.#options.links.getOrOpen(ask.region);
    // All clients of the app share one subscription, so it has whole rows if any client needs them.
    const wantsAllColumns = this.#subscriptions.needingRows.has(app);
    link.subscribe(app, wantsAllColumns);
    responses.add(ask, link);
  }

  /** Makes `asked` the only regions in which the app is subscribed, which cancels subscriptions from earlier plans. */
  #replaceSubscribedRegions(app: string, asked: readonly PlannedRequest[]): void {
    const regions = asked.map(({ region }) => region);
    this.#subscriptions.subscribeOnlyIn(app, regions);
  }

  #merge(app: string, plan: Plan, responses: CollectedRegions): SnapshotData {
    const { clock, links, onCorrection } = this.#options;
    // A region whose first response is still awaited is taken out of the plan, and reported as missing.
    const answeredPlan = responses.withoutAwaited(plan);
    const now = clock.now();
    const placement = mergeRegions(answeredPlan, responses.answers, now);
    for (const correction of correctionsOf(answeredPlan, responses.answers)) onCorrection(correction);
    const indexedAppNames = links.index.fib.names;
    return {
      placement,
      isPending: responses.awaited.size > 0,
      hasPartialMap: !plan.complete, // The app may run in further regions.
      names: indexedAppNames.spellingsOf(app), // For case-insensitive lookups, such as `Shop` for `shop`.
      expiresAtMs: responses.expiresAtMs,
      ageMs: snapshotAgeFunction(placement.regions, now.monotonicMs, responses.liveAges),
    };
  }
}
