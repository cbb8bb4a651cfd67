/**
 * Supplies the data for a router's view. If the index lists `shop` in iad and fra, this subscribes to `shop` in both
 * regions, and runs a `Lookup` on what they have sent so far. It never waits: if fra has not responded yet, the result
 * is pending, and is built again when fra responds.
 */
import { must } from "@patina/base";
import {
  needsFallback,
  type Plan,
  type PlannedRequest,
  planResolve,
  relatedNames,
  type ResolveOptions,
  type RouterConfig,
  type Switches,
} from "@patina/placement";
import {
  type DetailLevel,
  regionAgeFunction,
  rowsAwaitedUntilMs,
  snapshotAgeFunction,
  type SnapshotData,
  unsettledIfUnknown,
  type ViewConfig,
  type ViewSource,
} from "@patina/view";
import { cachedReport, Lookup, type LookupOptions } from "./lookup.ts";
import type { RegionLinks } from "./region-links.ts";
import { RegionSearches } from "./region-searches.ts";
import { RegionalSubscriptions } from "./regional-subscriptions.ts";

export interface RouterSourceOptions extends LookupOptions {
  readonly viewConfig: ViewConfig;
  /** Whether the routers' record declares the app local. By default, no app is. */
  readonly isLocal?: (app: string) => boolean;
  /** What an operator has turned off. */
  readonly switches: () => Switches;
}

/**
 * How soon a result expires if its plan has skipped a region, for lack of an address or because there were too many
 * regions. If the address arrives later, the app does not change, so only this expiry causes a new plan.
 */
const UNASKED_AGAIN_MS = 1000;

export class RouterSource implements ViewSource {
  readonly #options: RouterSourceOptions;
  readonly #subscriptions: RegionalSubscriptions;
  readonly #searches: RegionSearches;
  readonly #listeners = new Set<(app: string) => void>();
  /** The apps that need the second round. Only they are affected when the fallback regions change. */
  readonly #fallingBackApps = new Set<string>();
  /** The regions whose heartbeats were overdue at the last check, such as `fra,syd`. */
  #overdueRegionsText = "";

  constructor(options: RouterSourceOptions) {
    this.#options = options;
    this.#subscriptions = new RegionalSubscriptions(options.links);
    this.#searches = new RegionSearches({
      ...options,
      subscribed: this.#subscriptions,
      onChanged: (app) => this.#invalidate([app]),
    });
    options.links.onChanged((app) => {
      if (app === undefined) this.#onIndexFreshnessChanged();
    });
  }

  setSubscription(app: string, need: DetailLevel | undefined): void {
    const subscriptions = this.#subscriptions;
    if (need === "rows") subscriptions.needingRows.add(app);
    else subscriptions.needingRows.delete(app);
    if (need === undefined) {
      subscriptions.unsubscribe(app);
      this.#fallingBackApps.delete(app);
    } else {
      // Repeat the existing subscriptions, so that the regions send the columns that are now needed.
      subscriptions.subscribeOnlyIn(app, subscriptions.regions(app));
    }
    this.#searches.reconsider(app);
  }

  compose(app: string, need: DetailLevel): SnapshotData {
    const { clock, viewConfig } = this.#options;
    const plan = this.plan(app, {}, { instancesMax: viewConfig.appMachinesMax });
    const lookup = new Lookup(plan, need, this.#options);
    // A link's delay changes with every ping, so it is computed whenever the snapshot is served.
    const linkAges: SnapshotData["ageMs"][] = [];
    let expiresAtMs = plan.unasked.length > 0 ? plan.plannedMs + UNASKED_AGAIN_MS : Infinity;
    for (let round = lookup.nextRound(); round.length > 0; round = lookup.nextRound())
      for (const ask of round)
        expiresAtMs = Math.min(expiresAtMs, this.#subscribeAndReport(lookup, ask, need, linkAges));

    if (needsFallback(plan, lookup.answers)) this.#fallingBackApps.add(app);
    else this.#fallingBackApps.delete(app);
    const regions = lookup.asked.map(({ region }) => region);
    this.#subscriptions.subscribeOnlyIn(app, regions);
    const placement = lookup.finish();
    const data = {
      placement,
      isPending: lookup.isPending,
      hasPartialMap: !plan.complete,
      names: this.#index.fib.names.spellingsOf(app),
      expiresAtMs: Math.min(expiresAtMs, lookup.expiresAtMs),
      ageMs: snapshotAgeFunction(placement.regions, clock.monotonicMs(), linkAges),
    };
    return unsettledIfUnknown(data, this.#switchBeganMs(plan, regions) + viewConfig.switchWaitMs, clock.monotonicMs());
  }

  /** When the last switch to restored data began that may hide the app: this router's own, or that of a region. */
  #switchBeganMs({ app, complete }: Plan, regions: readonly string[]): number {
    const { links } = this.#options;
    const ownMs = complete ? undefined : links.switchedMs;
    return Math.max(ownMs ?? -Infinity, ...regions.map((it) => links.getOrOpen(it).interruptedAtMs(app)));
  }

  /** Adds the region's report and returns Infinity, or returns the time until which the region's state is awaited. */
  #subscribeAndReport(
    lookup: Lookup,
    ask: PlannedRequest,
    need: DetailLevel,
    linkAges: SnapshotData["ageMs"][],
  ): number {
    const { clock, links, viewConfig } = this.#options;
    const { app } = lookup.plan;
    const link = links.getOrOpen(ask.region);
    // All clients of the app share one subscription, so it has whole rows if any client needs them.
    link.subscribe(app, this.#subscriptions.needingRows.has(app));
    const entry = must(link.mirror.get(app), "a subscribed app");
    const nowMs = clock.monotonicMs();
    const report = cachedReport(ask, link, entry, nowMs);

    let awaitedUntilMs = -Infinity;
    if (link.isAwaited(entry)) awaitedUntilMs = entry.atMs + viewConfig.firstReplyMs;
    else if (need === "rows" && report.part !== undefined)
      awaitedUntilMs = rowsAwaitedUntilMs(entry, viewConfig.firstReplyMs);
    if (nowMs < awaitedUntilMs) return awaitedUntilMs;

    lookup.add(ask, report);
    if (report.part !== undefined) linkAges.push(regionAgeFunction(link.mirror, entry, ask.region));
    return Infinity;
  }

  /** Decides from the index which regions to ask about the app. */
  plan(app: string, options: ResolveOptions, overrides: Partial<RouterConfig> = {}): Plan {
    const { clock, config, isLocal, links, switches } = this.#options;
    // An operator can turn off two features in an emergency:
    // - `probe`: asking regions that the index does not list for the app.
    // - `kept`: answering from cached responses up to the age `keptMaxMs`.
    const { features: turnedOff } = switches();
    const mayProbeUnlistedRegions = !turnedOff.includes("probe");
    // A restored index has only old heartbeats, so any region may have the app until each has sent a new one.
    const isRestored = clock.monotonicMs() - (links.switchedMs ?? -Infinity) < config.freshMs;
    const probesMax = isRestored ? Math.max(config.probesMax, config.candidatesMax) : config.probesMax;
    const probeLimit = { probesMax: mayProbeUnlistedRegions ? probesMax : 0 };
    const index = { ...this.#index, foundIn: (name: string) => this.#searches.foundIn(name) };
    const forAnyApp = planResolve(index, app, options, clock.now(), { ...config, ...probeLimit, ...overrides });
    const plan = isLocal?.(app) === true ? { ...forAnyApp, isLocal: true } : forAnyApp;
    const mayUseCache = !turnedOff.includes("kept");
    return mayUseCache ? plan : { ...plan, keptMaxMs: 0 };
  }

  onChanged(listener: (app: string | undefined) => void): void {
    this.#listeners.add(listener);
    this.#options.links.onChanged(listener);
  }

  onIndexEntriesChanged(app: string): void {
    // If a subscribed app has spread to syd, subscribe to it in syd now, before a client asks.
    if (this.#subscriptions.has(app)) {
      const regions = this.#index.fib.lookup(app).map(({ region }) => region);
      this.#subscriptions.subscribeOnlyIn(app, [...new Set([...regions, ...this.#searches.foundIn(app)])]);
      this.#searches.reconsider(app);
    }
    // A change to `Api.shop` also affects DNS lookups of the related names `api.shop` and `shop`.
    this.#invalidate([app, ...relatedNames(app)]);
  }

  onLocalAppsChanged(): void {
    this.#invalidate([...this.#subscriptions.apps()]);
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
    return this.#index.fib.lookup(app).length > 0;
  }

  isIrreplaceable(app: string): boolean {
    const { clock, config, links } = this.#options;
    const nowMs = clock.monotonicMs();
    return this.#subscriptions.regions(app).some((region) => {
      const link = links.find(region);
      const cached = link?.mirror.get(app);
      if (link?.failure === undefined) return false;
      if (!cached?.part?.class) return false; // A state without a `class` means that the region did not run the app.
      // An unreachable region's machines stay listed for `silentKeepMs`.
      const isStillUsable = link.mirror.ageMs(cached, nowMs) <= config.silentKeepMs;
      return isStillUsable;
    });
  }

  close(): void {
    this.#searches.close();
  }

  get searchedApps(): RegionSearches["appCounts"] {
    return this.#searches.appCounts;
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

  get #index(): RegionLinks["index"] {
    return this.#options.links.index;
  }

  /**
   * A region with an overdue heartbeat is asked about every app. Weaker evidence, such as a lagging replica, changes
   * too often to rebuild all apps. It affects the unhealthy apps here, and `RegionSearches` covers the others.
   */
  #onIndexFreshnessChanged(): void {
    const overdue = this.#options.links.unheard.overdue.join();
    const apps = overdue === this.#overdueRegionsText ? this.#fallingBackApps : this.#subscriptions.apps();
    this.#overdueRegionsText = overdue;
    this.#invalidate([...apps]);
  }

  #invalidate(apps: readonly string[]): void {
    for (const app of apps) for (const listener of this.#listeners) listener(app);
  }
}
