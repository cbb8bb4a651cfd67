/**
 * Works out where an app runs, for a router's in-memory cache of apps (its view). The router's index says only that
 * `shop` is in iad and fra, so the router subscribes to `shop` over its links to those regions, and each region sends
 * the app's state there. The view calls `compose` to combine those states whenever the app may have changed.
 */
import {
  type Ask,
  type Correction,
  correctionsOf,
  mergeRegions,
  type Plan,
  planResolve,
  relatedNames,
  type ResolveOptions,
  type RouterConfig,
  type Switches,
} from "@patina/placement";
import type { Composed, Need, ViewSource } from "../app-snapshot.js";
import { ageAt } from "../sources/ages.js";
import { CollectedRegions, type CollectOptions } from "./collected-regions.js";
import { FallbackRegions } from "./fallback-regions.js";
import type { RegionLinks } from "./region-links.js";
import { RegionalSubscriptions } from "./regional-subscriptions.js";

export interface RouterSourceOptions extends CollectOptions {
  readonly links: RegionLinks;
  readonly switches: () => Switches;
  /** Called when a region does not have an app that the index lists for it. */
  readonly onCorrection: (correction: Correction) => void;
}

/**
 * How soon to plan again if a region was not asked, because it has no address or was over the limit. That can change
 * without any change to the app.
 */
const UNASKED_AGAIN_MS = 1000;

export class RouterSource implements ViewSource {
  readonly #options: RouterSourceOptions;
  readonly #subscriptions: RegionalSubscriptions;
  readonly #fallback = new FallbackRegions();
  readonly #listeners = new Set<(app: string | undefined) => void>();
  /** The regions whose heartbeats were overdue at the last check, joined for comparison. */
  #overdueRegionsText = "";

  constructor(options: RouterSourceOptions) {
    this.#options = options;
    this.#subscriptions = new RegionalSubscriptions(options.links);
    options.links.onChanged((app) => {
      // A notification without an app is about the regions for which the index may be outdated.
      if (app === undefined) this.#onIndexFreshnessChanged();
    });
  }

  /** Builds the view's entry for the app, and adjusts the regions in which the app is subscribed. */
  compose(app: string, need: Need): Composed {
    const { clock, viewConfig, onCorrection } = this.#options;
    const plan = this.plan(app, {}, { instancesMax: viewConfig.appMachinesMax });
    const collected = new CollectedRegions(app, need, this.#options);
    if (plan.unasked.length > 0) collected.expireBy(plan.plannedMs + UNASKED_AGAIN_MS);
    const indexedRegions = plan.asks;
    for (const ask of indexedRegions) this.#subscribeAndCollect(app, ask, collected);
    // An app without a healthy machine is also looked for in the regions for which the index may be outdated.
    const fallbackRegions = this.#fallback.choose(app, plan, collected);
    for (const ask of fallbackRegions) this.#subscribeAndCollect(app, ask, collected);

    // Record these subscriptions, and cancel those in all other regions.
    const neededRegions = [...indexedRegions, ...fallbackRegions].map(({ region }) => region);
    this.#subscriptions.subscribeIn(app, neededRegions);

    // A region that has not sent its first state yet is reported as missing.
    const settledPlan = collected.withoutAwaited(plan);
    const now = clock.now();
    const placement = mergeRegions(settledPlan, collected.answers, now);
    for (const correction of correctionsOf(settledPlan, collected.answers)) onCorrection(correction);
    return {
      placement,
      isPending: collected.awaited.size > 0,
      hasPartialMap: !plan.complete,
      names: this.#regionsByApp.names.spellingsOf(app), // For case-insensitive lookups, such as `Shop` for `shop`.
      expiresAtMs: collected.expiresAtMs,
      ageMs: ageAt(placement.regions, now.monotonicMs, collected.liveAges),
    };
  }

  /** Decides from the index which regions to ask about the app. */
  plan(app: string, options: ResolveOptions, overrides: Partial<RouterConfig> = {}): Plan {
    const { clock, config, links, switches } = this.#options;
    // An operator can turn off asking regions that the index does not list (`probe`), and using the cache (`kept`).
    const { features: turnedOff } = switches();
    const probes = turnedOff.includes("probe") ? { probesMax: 0 } : {};
    const index = links.view;
    const plan = planResolve(index, app, options, clock.now(), { ...config, ...probes, ...overrides });
    return turnedOff.includes("kept") ? { ...plan, keptMaxMs: 0 } : plan;
  }

  #subscribeAndCollect(app: string, ask: Ask, collected: CollectedRegions): void {
    const link = this.#options.links.to(ask.region);
    link.follow(app, this.#subscriptions.needingRows.has(app));
    collected.add(ask, link);
  }

  /** Sets whether clients need the app's whole `rows` or only its endpoints. Undefined unsubscribes from the app. */
  want(app: string, need: Need | undefined): void {
    const subscriptions = this.#subscriptions;
    if (need === "rows") subscriptions.needingRows.add(app);
    else subscriptions.needingRows.delete(app);
    // Subscribing again in the same regions applies the new choice between whole rows and endpoint columns.
    if (need !== undefined) return subscriptions.subscribeIn(app, subscriptions.regions(app));
    subscriptions.unsubscribe(app);
    this.#fallback.forget(app);
  }

  get machines(): number {
    return [...this.#options.links.all().values()].reduce((sum, { mirror }) => sum + mirror.machines, 0);
  }

  get regions(): ViewSource["regions"] {
    return this.#options.links.locations;
  }

  get rules(): ViewSource["rules"] {
    return this.#options.config.endpointRules;
  }

  get columns(): ViewSource["columns"] {
    return this.#options.links.columns;
  }

  onChanged(listener: (app: string | undefined) => void): void {
    this.#listeners.add(listener);
    this.#options.links.onChanged(listener);
  }

  /**
   * Call it when the index's entries for an app (its routes) have changed. A subscription extends to the app's new
   * regions before any client asks.
   */
  onRoutes(app: string): void {
    if (this.#subscriptions.has(app)) {
      const routed = this.#regionsByApp.lookup(app).map(({ region }) => region);
      this.#subscriptions.subscribeIn(app, routed);
    }
    // A change to `Api.Shop` also affects lookups of the related names `api.shop` and `shop`.
    for (const name of [app, ...relatedNames(app)]) for (const listener of this.#listeners) listener(name);
  }

  /** For a worker with a stale replica: subscribes to the app in its region, whatever the index says. */
  relay(app: string, region: string): void {
    this.#subscriptions.relay(app, region);
  }

  endRelay(app: string, region: string): void {
    this.#subscriptions.endRelay(app, region);
  }

  isKnown(app: string): boolean {
    return this.#regionsByApp.lookup(app).length > 0;
  }

  get #regionsByApp(): RegionLinks["view"]["fib"] {
    return this.#options.links.view.fib;
  }

  /** Whether the cache has machines of the app from an unreachable region, which could not be fetched again. */
  isLastKnown(app: string): boolean {
    const { clock, config, links } = this.#options;
    const nowMs = clock.monotonicMs();
    return this.#subscriptions.regions(app).some((region) => {
      const link = links.find(region);
      const cached = link?.mirror.get(app); // A link's mirror holds the last state that the region sent.
      if (link?.failure === undefined) return false; // The link has not failed.
      if (!cached?.part?.class) return false; // The region has not reported that it has the app.
      return link.mirror.ageMs(cached, nowMs) <= config.silentKeepMs;
    });
  }

  /**
   * In a large fleet, this runs for almost every heartbeat, which is too often to rebuild every app. It invalidates
   * only the apps that use fallback regions, unless the set of regions with overdue heartbeats has changed.
   */
  #onIndexFreshnessChanged(): void {
    const overdue = this.#options.links.unheard.overdue.join();
    const affectsAllApps = overdue !== this.#overdueRegionsText;
    const apps = affectsAllApps ? [...this.#subscriptions.apps()] : this.#fallback.unhealthyApps();
    this.#overdueRegionsText = overdue;
    for (const app of apps) for (const listener of this.#listeners) listener(app);
  }
}
