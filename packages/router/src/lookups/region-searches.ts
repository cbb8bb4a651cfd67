/**
 * Searches the regions that respond, but whose index is unreliable, for the apps that a router subscribes to. Suppose
 * that `web` is healthy in fra, and gets its first machine in iad while iad's publisher lags. No lookup would ask iad,
 * and a client that names iad would be told that the region has no machines.
 *
 * A search subscribes to the apps over a link of its own, and no lookup waits for that link or counts its age. Only
 * when the region reports machines of an app is that app planned again, with the region among those to ask. The
 * region's trouble therefore reaches no app that does not run there.
 */
import { gradeOf, isMapMissingAppsOf, type RouterConfig, type Switches } from "@patina/placement";
import type { Clock, RegionLink } from "@patina/view";
import { CHECK_EVERY_MS, type RegionLinks } from "./region-links.ts";
import type { RegionalSubscriptions } from "./regional-subscriptions.ts";

interface SearchOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly links: RegionLinks;
  readonly switches: () => Switches;
  readonly subscribed: Pick<RegionalSubscriptions, "apps" | "has">;
  /** Called when the result of `foundIn` changes for an app. */
  readonly onChanged: (app: string) => void;
}

export class RegionSearches {
  readonly #options: SearchOptions;
  readonly #searches = new Map<string, Search>();
  /** When the index last had as many apps as each region's heartbeat counts. */
  #fullyMappedMs = new Map<string, number>();

  constructor(options: SearchOptions) {
    this.#options = options;
    options.links.onChecked(() => this.#check());
  }

  foundIn(app: string): string[] {
    const regions: string[] = [];
    for (const [region, { found }] of this.#searches) if (found.has(app)) regions.push(region);
    return regions;
  }

  /** The number of apps that each region is being searched for. */
  get appCounts(): ReadonlyMap<string, number> {
    return new Map([...this.#searches].map(([region, { asked }]) => [region, asked.size]));
  }

  /** Call it when the router subscribes to the app or unsubscribes, and when the app's routes change. */
  reconsider(app: string): void {
    for (const search of this.#searches.values()) search.reconsider(app);
  }

  close(): void {
    for (const search of this.#searches.values()) search.close();
    this.#searches.clear();
  }

  #check(): void {
    const { clock, config, links, switches } = this.#options;
    const nowMs = clock.monotonicMs();
    const isOff = switches().features.includes("probe");
    const unreliable = isOff ? [] : this.#unreliableRegions(nowMs);

    for (const [region, search] of this.#searches) {
      if (unreliable.includes(region)) search.neededAtMs = nowMs;
      const isOver = isOff || nowMs - search.neededAtMs > config.searchKeepMs || links.find(region) === undefined;
      if (!isOver) continue;
      this.#searches.delete(region);
      search.close();
      for (const app of search.found) this.#options.onChanged(app);
    }
    for (const region of unreliable) {
      const hasRoom = this.#searches.size < config.searchedRegionsMax;
      if (hasRoom && !this.#searches.has(region)) this.#searches.set(region, new Search(region, this.#options));
    }

    // A search whose region has recovered keeps its subscriptions, but adds none.
    const activeCount = unreliable.filter((region) => this.#searches.has(region)).length;
    const perCheck = (config.searchesPerSecond * CHECK_EVERY_MS) / 1000;
    const share = Math.max(1, Math.floor(perCheck / activeCount));
    for (const [region, search] of this.#searches) search.allow(unreliable.includes(region) ? share : 0);
  }

  /** The regions that can say which apps they have, and whose entries in the index may be incomplete. */
  #unreliableRegions(nowMs: number): string[] {
    const { clock, config, links } = this.#options;
    const { index } = links;
    const fullyMappedMs = new Map<string, number>();
    const unreliable: string[] = [];
    for (const [region, link] of links.all()) {
      const mappedMs = isMapMissingAppsOf(index, region) ? (this.#fullyMappedMs.get(region) ?? nowMs) : nowMs;
      fullyMappedMs.set(region, mappedMs);
      // Lookups themselves ask an unheard region about every app.
      if (!link.isServing || links.unheard.overdue.includes(region)) continue;
      // After every withdrawal, the count is too high until the next heartbeat.
      const lacksApps = nowMs - mappedMs > config.freshMs;
      const isSilent = gradeOf(index.regions.get(region), clock.now(), config).grade !== "fresh";
      if (link.isIndexUnreliable || isSilent || lacksApps) unreliable.push(region);
    }
    this.#fullyMappedMs = fullyMappedMs;
    return unreliable;
  }
}

/** The search of one region. */
class Search {
  readonly asked = new Set<string>();
  /** The apps that the region has, although the index does not say so. */
  readonly found = new Set<string>();
  /** When the region's index was last seen to be unreliable. */
  neededAtMs: number;
  readonly #region: string;
  readonly #options: SearchOptions;
  readonly #link: RegionLink;
  /** The subscribed apps that have yet to get their turn. */
  readonly #waiting: Set<string>;
  /** How many more subscriptions may begin before the next check. */
  #allowance = 0;

  constructor(region: string, options: SearchOptions) {
    this.#region = region;
    this.#options = options;
    this.neededAtMs = options.clock.monotonicMs();
    this.#waiting = new Set(options.subscribed.apps());
    this.#link = options.links.createLink(region);
    this.#link.mirror.onChanged((app) => this.#onReply(app));
  }

  allow(count: number): void {
    this.#allowance = count;
    this.#askWaiting();
  }

  reconsider(app: string): void {
    if (!this.#isWanted(app)) {
      for (const apps of [this.#waiting, this.asked, this.found]) apps.delete(app);
      this.#link.mirror.unsubscribe(app);
    } else if (!this.asked.has(app)) {
      this.#waiting.add(app);
      this.#askWaiting();
    }
  }

  close(): void {
    this.#link.close();
  }

  /** A name without any route needs no search, because its lookup falls back to this region anyway. */
  #isWanted(app: string): boolean {
    const { links, subscribed } = this.#options;
    const routes = subscribed.has(app) ? links.routesOf(app) : [];
    return routes.length > 0 && routes.every(({ region }) => region !== this.#region);
  }

  #askWaiting(): void {
    for (const app of this.#waiting) {
      if (this.#allowance <= 0 || this.asked.size >= this.#options.config.searchedAppsMax) return;
      this.#waiting.delete(app);
      if (!this.#isWanted(app)) continue;
      this.#allowance--;
      this.asked.add(app);
      this.#link.subscribe(app, false);
    }
  }

  #onReply(app: string): void {
    const hasApp = (this.#link.mirror.get(app)?.part?.class ?? null) !== null;
    if (hasApp === this.found.has(app)) return;
    if (hasApp) this.found.add(app);
    else this.found.delete(app);
    this.#options.onChanged(app);
  }
}
