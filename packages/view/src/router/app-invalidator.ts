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
      // An undefined app means that the index has become more or less reliable. For example, if fra's heartbeats stop
      // reaching this router, fra's updates to the index may not be arriving either.
      if (app === undefined) this.#onIndexFreshnessChanged();
    });
  }

  /** Adds a listener for the apps to rebuild, whether the cause is a change in the index or a change on a link. */
  addListener(listener: (app: string | undefined) => void): void {
    this.#listeners.add(listener);
    this.#links.onChanged(listener);
  }

  /** Invalidates the app and the names whose lookups it affects. For `Api.Shop`, those are `api.shop` and `shop`. */
  invalidateWithRelatedNames(app: string): void {
    this.#invalidate([app, ...relatedNames(app)]);
  }

  #onIndexFreshnessChanged(): void {
    const overdue = this.#links.unheard.overdue.join();
    const haveOverdueRegionsChanged = overdue !== this.#overdueRegionsText;
    this.#overdueRegionsText = overdue;
    // A region with an overdue heartbeat may run any app without the index knowing, so all apps are rebuilt.
    if (haveOverdueRegionsChanged) return this.#invalidate([...this.#subscriptions.apps()]);
    // Otherwise, the change concerns the "suspect" regions, for which the index may be outdated although no heartbeat
    // is overdue. In a large fleet, those change too often to rebuild every app. The router searches suspect
    // regions only for apps without a healthy machine, so rebuilding those apps is enough.
    this.#invalidate(this.#fallback.unhealthyApps());
  }

  #invalidate(apps: readonly string[]): void {
    for (const app of apps) for (const listener of this.#listeners) listener(app);
  }
}
