/**
 * Supplies the data for a router's in-memory cache of apps (its view). The router's index says only that `shop` is in
 * iad and fra, so the router subscribes to `shop` over its connections (links) to those regions.
 *
 * The view calls `setSubscription` when clients start or stop using an app, and `compose` to get the app's machines.
 * It calls `compose` again after `onChanged` has reported the app.
 */
import { type Plan, planResolve, type ResolveOptions, type RouterConfig, type Switches } from "@patina/placement";
import type { DetailLevel, SnapshotData, ViewSource } from "@patina/view";
import { AppInvalidator } from "./app-invalidator.js";
import { FallbackRegions } from "./fallback-regions.js";
import type { RegionLinks } from "./region-links.js";
import { RegionalSubscriptions } from "./regional-subscriptions.js";
import { RouterComposer, type RouterComposerOptions } from "./router-composer.js";

export interface RouterSourceOptions extends RouterComposerOptions {
  /** What an operator has turned off. */
  readonly switches: () => Switches;
}

export class RouterSource implements ViewSource {
  readonly #options: RouterSourceOptions;
  readonly #subscriptions: RegionalSubscriptions;
  /** Tracks the apps that are also looked for in regions that the index does not list. */
  readonly #fallback = new FallbackRegions();
  /** Combines the regions' replies into one result for an app. */
  readonly #composer: RouterComposer;
  /** Tells the `onChanged` listeners when an app's result is outdated. */
  readonly #invalidator: AppInvalidator;

  constructor(options: RouterSourceOptions) {
    this.#options = options;
    this.#subscriptions = new RegionalSubscriptions(options.links);
    this.#composer = new RouterComposer(options, this.#subscriptions, this.#fallback);
    this.#invalidator = new AppInvalidator(options.links, this.#subscriptions, this.#fallback);
  }

  /** Sets whether clients need the app's whole `rows` or only its endpoints. Undefined unsubscribes from the app. */
  setSubscription(app: string, need: DetailLevel | undefined): void {
    const subscriptions = this.#subscriptions;
    if (need === "rows") subscriptions.needingRows.add(app);
    else subscriptions.needingRows.delete(app);
    if (need === undefined) {
      subscriptions.unsubscribe(app);
      this.#fallback.forget(app);
    } else {
      // Repeat the existing subscriptions, so that the regions send the columns that are now needed.
      subscriptions.subscribeOnlyIn(app, subscriptions.regions(app));
    }
  }

  /** Subscribes to the app in the regions where it may run, and combines what they have sent so far. */
  compose(app: string, need: DetailLevel): SnapshotData {
    const plan = this.plan(app, {}, { instancesMax: this.#options.viewConfig.appMachinesMax });
    return this.#composer.compose(app, need, plan);
  }

  /** Decides from the index which regions to ask about the app. */
  plan(app: string, options: ResolveOptions, overrides: Partial<RouterConfig> = {}): Plan {
    const { clock, config, switches } = this.#options;
    // An operator can turn off two features in an emergency:
    // - `probe`: asking regions that the index does not list for the app.
    // - `kept`: answering from cached responses up to the age `keptMaxMs`.
    const { features: turnedOff } = switches();
    const mayProbeUnlistedRegions = !turnedOff.includes("probe");
    const probeLimit = mayProbeUnlistedRegions ? {} : { probesMax: 0 };
    const plan = planResolve(this.#index, app, options, clock.now(), { ...config, ...probeLimit, ...overrides });
    const mayUseCache = !turnedOff.includes("kept");
    return mayUseCache ? plan : { ...plan, keptMaxMs: 0 };
  }

  onChanged(listener: (app: string | undefined) => void): void {
    this.#invalidator.addListener(listener);
  }

  onIndexEntriesChanged(app: string): void {
    // If a subscribed app has spread to syd, subscribe to it in syd now, before a client asks.
    if (this.#subscriptions.has(app)) {
      const regions = this.#indexEntriesOf(app).map(({ region }) => region);
      this.#subscriptions.subscribeOnlyIn(app, regions);
    }
    // A change to `Api.shop` also affects DNS lookups of the related names `api.shop` and `shop`.
    this.#invalidator.invalidateWithRelatedNames(app);
  }

  /**
   * Subscribes to the app in one region, even if the index does not list that region for the app. This serves a worker
   * that reads its own region through this router, because its replica is stale.
   */
  startRelay(app: string, region: string): void {
    this.#subscriptions.startRelay(app, region);
  }

  endRelay(app: string, region: string): void {
    this.#subscriptions.endRelay(app, region);
  }

  isKnown(app: string): boolean {
    return this.#indexEntriesOf(app).length > 0;
  }

  /**
   * Whether the cache has the app's machines from an unreachable region. If dropped, they could not be fetched again.
   */
  isIrreplaceable(app: string): boolean {
    const { clock, config, links } = this.#options;
    const nowMs = clock.monotonicMs();
    return this.#subscriptions.regions(app).some((region) => {
      const link = links.find(region);
      const cached = link?.mirror.get(app); // A link's mirror holds the last state that the region sent.
      if (link?.failure === undefined) return false; // Only regions whose link has failed count.
      if (!cached?.part?.class) return false; // A state without a `class` means that the region did not run the app.
      // An unreachable region's machines stay listed for `silentKeepMs`.
      const isStillUsable = link.mirror.ageMs(cached, nowMs) <= config.silentKeepMs;
      return isStillUsable;
    });
  }

  /** The number of cached machines. */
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

  get #index(): RegionLinks["index"] {
    return this.#options.links.index;
  }

  /** One entry for each region that the index lists for the app. */
  #indexEntriesOf(app: string) {
    const { fib: entriesByApp } = this.#index;
    return entriesByApp.lookup(app);
  }
}
