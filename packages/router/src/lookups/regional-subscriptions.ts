/**
 * Records in which regions a router subscribes to each app, and subscribes or unsubscribes on its connections (links)
 * to those regions. Normally, these are the regions that the app's lookups need.
 *
 * A worker in iad whose replica is stale reads iad's apps through the router instead, which is called a relay. While
 * any such worker reads an app, the router stays subscribed to that app in iad too.
 */
import type { RegionLinks } from "./region-links.ts";

export class RegionalSubscriptions {
  /** The apps for which every column is needed. A change takes effect at the app's next `subscribeOnlyIn`. */
  readonly needingRows = new Set<string>();
  readonly #links: RegionLinks;
  readonly #regionsByApp = new Map<string, readonly string[]>();
  /** The regions of each app's relays. If two workers in iad read the app, its list is `["iad", "iad"]`. */
  readonly #relayed = new Map<string, readonly string[]>();

  constructor(links: RegionLinks) {
    this.#links = links;
  }

  has(app: string): boolean {
    return this.#regionsByApp.has(app);
  }

  apps(): Iterable<string> {
    return this.#regionsByApp.keys();
  }

  regions(app: string): readonly string[] {
    return this.#regionsByApp.get(app) ?? [];
  }

  /** Subscribes to the app in the planned regions and in those that are being relayed, and unsubscribes elsewhere. */
  subscribeOnlyIn(app: string, planned: readonly string[]): void {
    const relayed = this.#relayed.get(app);
    const regions = relayed === undefined ? planned : [...new Set([...planned, ...relayed])];
    for (const region of this.regions(app))
      if (!regions.includes(region)) this.#links.find(region)?.mirror.unsubscribe(app);
    for (const region of regions) this.#links.find(region)?.subscribe(app, this.needingRows.has(app));
    this.#regionsByApp.set(app, regions);
  }

  unsubscribe(app: string): void {
    this.subscribeOnlyIn(app, []);
    this.#regionsByApp.delete(app);
  }

  startRelay(app: string, region: string): void {
    this.#relayed.set(app, [...(this.#relayed.get(app) ?? []), region]);
    this.subscribeOnlyIn(app, this.regions(app));
  }

  /** The region stays subscribed until the next `subscribeOnlyIn` leaves it out. */
  endRelay(app: string, region: string): void {
    const regions = this.#relayed.get(app) ?? [];
    if (regions.length > 1) this.#relayed.set(app, regions.toSpliced(regions.indexOf(region), 1));
    else this.#relayed.delete(app);
  }
}
