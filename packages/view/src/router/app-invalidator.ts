/**
 * Tells a router's cache which apps it must build again. That is necessary when a region sends a change over its
 * connection (link), and when the router's index of apps to regions changes or may have become outdated.
 */
import { relatedNames } from "@patina/placement";
import type { FallbackRegions } from "./fallback-regions.js";
import type { RegionLinks } from "./region-links.js";
import type { RegionalSubscriptions } from "./regional-subscriptions.js";

export class AppInvalidator {
  readonly #links: RegionLinks;
  readonly #subscriptions: RegionalSubscriptions;
  readonly #fallback: FallbackRegions;
  readonly #listeners = new Set<(app: string) => void>();
  /** The regions whose heartbeats were overdue at the last check, such as `fra,syd`. */
  #overdueRegionsText = "";

  constructor(links: RegionLinks, subscriptions: RegionalSubscriptions, fallback: FallbackRegions) {
    this.#links = links;
    this.#subscriptions = subscriptions;
    this.#fallback = fallback;
    links.onChanged((app) => {
      // Without an app, the notification is about whole regions. If a region's heartbeats stop reaching this router,
      // the index may lack that region's new apps too.
      if (app === undefined) this.#onIndexFreshnessChanged();
    });
  }

  /** The listener gets this class's notifications, and also those of the links. */
  addListener(listener: (app: string | undefined) => void): void {
    this.#listeners.add(listener);
    this.#links.onChanged(listener);
  }

  /** A change to `Api.Shop` also affects lookups of the related names `api.shop` and `shop`. */
  invalidateWithRelatedNames(app: string): void {
    this.#invalidate([app, ...relatedNames(app)]);
  }

  #onIndexFreshnessChanged(): void {
    const overdue = this.#links.unheard.overdue.join();
    const haveOverdueRegionsChanged = overdue !== this.#overdueRegionsText;
    this.#overdueRegionsText = overdue;
    // A region that has definitely missed a heartbeat affects the lookups of every app.
    if (haveOverdueRegionsChanged) return this.#invalidate([...this.#subscriptions.apps()]);
    // Other regions are merely suspect, because their next heartbeat is not due yet. In a large fleet, they change with
    // almost every heartbeat, which is too often to rebuild every app. Only apps without a healthy machine are looked
    // for in those regions, so only those apps are rebuilt.
    this.#invalidate(this.#fallback.unhealthyApps());
  }

  #invalidate(apps: readonly string[]): void {
    for (const app of apps) for (const listener of this.#listeners) listener(app);
  }
}
