/**
 * Supplies the data for a router's view, its in-memory cache of apps. It subscribes to each requested app in the
 * regions that the index lists for it, and merges their states into one placement. If the app has no healthy machine
 * there, it also subscribes in regions for which the index may be out of date.
 */
import {
  type Ask,
  type Correction,
  correctionsOf,
  mergeRegions,
  needsFallback,
  type Plan,
  planResolve,
  type RegionAnswer,
  relatedNames,
  type ResolveOptions,
  type RouterConfig,
  type Switches,
} from "@patina/placement";
import type { Clock } from "../clock.js";
import type { ViewConfig } from "../config.js";
import type { Composed, Need, ViewSource } from "../app-snapshot.js";
import { ageAt, regionAgeOf } from "../sources/ages.js";
import {
  agesOf,
  answerOf,
  keptUntilMs,
  partFor,
  rowsAwaitedUntilMs,
  unreachable,
  whyReplaced,
} from "../sources/region-answers.js";
import type { RegionLinks } from "./region-links.js";

export interface RouterSourceOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly viewConfig: ViewConfig;
  readonly links: RegionLinks;
  readonly switches: () => Switches;
  /** Called when a region does not have an app that the index lists for it. */
  readonly onCorrection: (correction: Correction) => void;
}

/** Collects the regions' states of one app while its snapshot is being built. */
interface Collected {
  readonly need: Need;
  readonly answers: RegionAnswer[];
  /** The regions whose state is still on its way. */
  readonly awaited: Set<string>;
  /** For each region that is sending its changes, a function that computes the age of its data. */
  readonly liveAges: Composed["ageMs"][];
  /** When the snapshot has to be rebuilt even if nothing changes. */
  expiresAtMs: number;
}

/**
 * How soon to plan again if a region was not asked, because it has no address or was over the limit. That can change
 * without any change to the app.
 */
const UNASKED_AGAIN_MS = 1000;
const AWAITED = "its first answer is on its way";

export class RouterSource implements ViewSource {
  readonly #options: RouterSourceOptions;
  /** The regions in which each app is subscribed. */
  readonly #followedIn = new Map<string, readonly string[]>();
  readonly #wantRows = new Set<string>();
  /**
   * The apps without a healthy machine. In a large fleet, the index's reliability changes with almost every heartbeat,
   * and only these apps need rebuilding then.
   */
  readonly #unserved = new Set<string>();
  /** For each app, one region per stale worker to which the app is being relayed. */
  readonly #relayed = new Map<string, readonly string[]>();
  readonly #listeners = new Set<(app: string | undefined) => void>();
  /** The regions whose heartbeats were overdue at the last check, joined for comparison. */
  #overdue = "";

  constructor(options: RouterSourceOptions) {
    this.#options = options;
    options.links.onChanged((app) => (app === undefined ? this.#onReliabilityChanged() : undefined));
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
   * Call it when an app's routes have changed. A subscription extends to the app's new regions before any client asks.
   */
  onRoutes(app: string): void {
    const before = this.#followedIn.get(app);
    if (before !== undefined) {
      const routed = this.#options.links.view.fib.lookup(app).map(({ region }) => region);
      this.#followIn(app, routed);
    }
    for (const name of [app, ...relatedNames(app)]) for (const listener of this.#listeners) listener(name);
  }

  /** Extends an app's subscription to this region, whatever the index says, until `endRelay`. */
  relay(app: string, region: string): void {
    this.#relayed.set(app, [...(this.#relayed.get(app) ?? []), region]);
    this.#followIn(app, this.#followedIn.get(app) ?? []);
  }

  endRelay(app: string, region: string): void {
    const regions = this.#relayed.get(app) ?? [];
    if (regions.length > 1) this.#relayed.set(app, regions.toSpliced(regions.indexOf(region), 1));
    else this.#relayed.delete(app);
  }

  plan(app: string, options: ResolveOptions, overrides: Partial<RouterConfig> = {}): Plan {
    const { clock, config, links, switches } = this.#options;
    // These are the features that the operator has turned off.
    const { features } = switches();
    const probes = features.includes("probe") ? { probesMax: 0 } : {};
    const plan = planResolve(links.view, app, options, clock.now(), { ...config, ...probes, ...overrides });
    return features.includes("kept") ? { ...plan, keptMaxMs: 0 } : plan;
  }

  isKnown(app: string): boolean {
    return this.#options.links.view.fib.lookup(app).length > 0;
  }

  /** Whether the cache has machines of the app from an unreachable region, which could not be fetched again. */
  isLastKnown(app: string): boolean {
    const { clock, config, links } = this.#options;
    const nowMs = clock.monotonicMs();
    return (this.#followedIn.get(app) ?? []).some((region) => {
      const link = links.find(region);
      const entry = link?.mirror.get(app);
      if (link?.failure === undefined || !entry?.part?.class) return false;
      return link.mirror.ageMs(entry, nowMs) <= config.silentKeepMs;
    });
  }

  /** Sets how much of the app is needed, or unsubscribes from it if `need` is undefined. */
  want(app: string, need: Need | undefined): void {
    if (need === "rows") this.#wantRows.add(app);
    else this.#wantRows.delete(app);
    this.#followIn(app, need === undefined ? [] : (this.#followedIn.get(app) ?? []));
    if (need === undefined) for (const apps of [this.#followedIn, this.#unserved]) apps.delete(app);
  }

  /** Builds the data for the app's snapshot, and adjusts the regions in which the app is subscribed. */
  compose(app: string, need: Need): Composed {
    const { clock, links, viewConfig, onCorrection } = this.#options;
    const plan = this.plan(app, {}, { instancesMax: viewConfig.appMachinesMax });
    const expiresAtMs = plan.unasked.length === 0 ? Infinity : plan.plannedMs + UNASKED_AGAIN_MS;
    const collected: Collected = { need, answers: [], awaited: new Set(), liveAges: [], expiresAtMs };
    for (const ask of plan.asks) this.#collect(app, ask, collected);
    const isServed = !needsFallback(plan, collected.answers);
    if (isServed) this.#unserved.delete(app);
    else this.#unserved.add(app);
    const fallback = isServed || collected.awaited.size > 0 ? [] : plan.fallback;
    for (const ask of fallback) this.#collect(app, ask, collected);
    this.#followIn(
      app,
      [...plan.asks, ...fallback].map(({ region }) => region),
    );
    // Regions whose state is still on its way are taken out of the plan, and reported as missing.
    const isSettled = ({ region }: Ask): boolean => !collected.awaited.has(region);
    const missing = [...plan.missing, ...[...collected.awaited].map((region) => ({ region, reason: AWAITED }))];
    const settledPlan = {
      ...plan,
      asks: plan.asks.filter(isSettled),
      fallback: plan.fallback.filter(isSettled),
      missing,
    };
    const now = clock.now();
    const placement = mergeRegions(settledPlan, collected.answers, now);
    for (const correction of correctionsOf(settledPlan, collected.answers)) onCorrection(correction);
    return {
      placement,
      isPending: collected.awaited.size > 0,
      hasPartialMap: !plan.complete,
      names: links.view.fib.names.spellingsOf(app),
      expiresAtMs: collected.expiresAtMs,
      ageMs: ageAt(placement.regions, now.monotonicMs, collected.liveAges),
    };
  }

  /** Invalidates the apps without a healthy machine, or all apps if the set of overdue regions has changed. */
  #onReliabilityChanged(): void {
    const overdue = this.#options.links.unheard.overdue.join();
    const apps = overdue === this.#overdue ? [...this.#unserved] : [...this.#followedIn.keys()];
    this.#overdue = overdue;
    for (const app of apps) for (const listener of this.#listeners) listener(app);
  }

  /** Subscribes to the app in one region, and adds that region to `collected`, either as awaited or with an answer. */
  #collect(app: string, ask: Ask, collected: Collected): void {
    const { clock, config, links, viewConfig } = this.#options;
    const link = links.to(ask.region);
    const { mirror } = link;
    link.follow(app, this.#wantRows.has(app));
    const entry = mirror.get(app);
    const nowMs = clock.monotonicMs();
    if (entry === undefined) return;
    const expireBy = (atMs: number): void => void (collected.expiresAtMs = Math.min(collected.expiresAtMs, atMs));
    const staleReason = link.whyStale(entry, nowMs) ?? whyReplaced(ask, entry.part);
    // Wait a limited time for the app's initial state, or for whole rows if only some columns have arrived. A deadline
    // of `-Infinity` means that there is nothing to wait for.
    const rowsUntilMs =
      collected.need === "rows" && staleReason === undefined
        ? rowsAwaitedUntilMs(entry, viewConfig.firstReplyMs)
        : -Infinity;
    const waitUntilMs = link.isAwaited(entry) ? entry.atMs + viewConfig.firstReplyMs : rowsUntilMs;
    if (nowMs < waitUntilMs) {
      collected.awaited.add(ask.region);
      return expireBy(waitUntilMs);
    }
    if (staleReason === undefined && entry.part !== undefined) {
      collected.answers.push(answerOf(ask.region, partFor(collected.need, entry.part), agesOf(link, entry, nowMs)));
      collected.liveAges.push(regionAgeOf(mirror, entry, ask.region));
      return;
    }
    const retention = { app, need: collected.need, nowMs, keepMs: config.silentKeepMs };
    const answer = unreachable(ask, staleReason ?? "no answer", link, retention);
    collected.answers.push(answer);
    // Rebuild the snapshot as soon as the region's last known machines expire.
    if (answer.outcome === "unreachable" && answer.last) expireBy(keptUntilMs(ask, link, retention) + 1);
  }

  /** Subscribes to the app in the planned regions and in those that are being relayed, and unsubscribes elsewhere. */
  #followIn(app: string, planned: readonly string[]): void {
    const { links } = this.#options;
    const relayed = this.#relayed.get(app);
    const regions = relayed === undefined ? planned : [...new Set([...planned, ...relayed])];
    for (const region of this.#followedIn.get(app) ?? [])
      if (!regions.includes(region)) links.find(region)?.mirror.drop(app);
    for (const region of regions) links.find(region)?.follow(app, this.#wantRows.has(app));
    this.#followedIn.set(app, regions);
  }
}
