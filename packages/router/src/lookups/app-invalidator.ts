/**
 * Tells a router's cache which apps it must build again. The router builds an app from two inputs: its index, which
 * says that `web` runs in iad, and the machines that iad sends over its connection (link). Either input can change.
 *
 * The index can also fall behind, and miss that `web` has started in fra. The router then asks fra directly: about
 * every app if fra's heartbeat is overdue. On weaker evidence, such as a lagging replica in fra, it asks only about the
 * apps that have no healthy machine.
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
      // An undefined app means that the index may have fallen behind for some region, or has caught up.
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
    if (haveOverdueRegionsChanged) return this.#invalidate([...this.#subscriptions.apps()]);
    // Only the weaker evidence has changed. In a large fleet, that happens too often to rebuild every app.
    this.#invalidate(this.#fallback.unhealthyApps());
  }

  #invalidate(apps: readonly string[]): void {
    for (const app of apps) for (const listener of this.#listeners) listener(app);
  }
}
