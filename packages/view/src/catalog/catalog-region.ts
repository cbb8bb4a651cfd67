/**
 * Keeps the catalog of all apps up to date with one region. The region pushes its apps over a connection (`link`) into
 * a cache (`link.mirror`). Whenever an app changes there, this class recounts its machines and publishes the change.
 */
import type { Clock } from "../clock.ts";
import type { CatalogApps } from "./catalog-apps.ts";
import { RegionListing } from "./region-listing.ts";
import type { RegionReader } from "./region-reader.ts";

/** What all regions of one catalog share. */
export interface SharedCatalogState {
  readonly options: { readonly clock: Clock; readonly keepMs: number; readonly machinesMax: number };
  readonly regions: ReadonlyMap<string, CatalogRegion>;
  readonly apps: CatalogApps;
  totalMachines: number;
}

export class CatalogRegion {
  /** Reads the region's apps from the cache of `reader.link`. */
  readonly reader: RegionReader;
  /** Decides whether the catalog lists this region. A region is left out if it is too large, or down for `keepMs`. */
  readonly listing: RegionListing;
  /** The number of machines of each listed app. */
  readonly machineCounts = new Map<string, number>();
  /** The apps that are so large that the region has sent only some of their machines. */
  readonly truncatedApps = new Set<string>();
  /** The apps that the region has sent with an age of their own, for example because one of their workers is late. */
  readonly laggingApps = new Set<string>();
  readonly #catalog: SharedCatalogState;

  constructor(reader: RegionReader, catalog: SharedCatalogState) {
    const { clock, keepMs } = catalog.options;
    this.reader = reader;
    this.#catalog = catalog;
    this.listing = new RegionListing(reader.link, clock.monotonicMs(), keepMs, () => this.#updateAllApps());
  }

  subscribe(): void {
    const { name, link, borrowed } = this.reader;
    // The listeners below cannot be removed, so each checks that the catalog has not replaced or removed this object.
    const isInCatalog = (): boolean => this.#catalog.regions.get(name) === this;
    const onAppChanged = (app: string): void => {
      if (isInCatalog()) this.#updateApp(app);
    };
    link.mirror.onChanged(onAppChanged);
    borrowed?.onChanged(onAppChanged); // While the local replica is stale, apps also arrive from a lender.
    link.onStatusChange(() => {
      if (isInCatalog()) this.checkLink();
    });
    link.setSubscribedToAll(true); // Asks the region to push all its apps.
    for (const app of borrowed?.apps() ?? []) this.#updateApp(app); // Other interfaces may have borrowed them already.
  }

  /**
   * Whether the catalog has what the region has of this app, even if that is nothing. For a region that is not
   * fully loaded, the routers' index (`isIndexed`) can rule the app out.
   */
  knows(app: string, isIndexed: (region: string, app: string) => boolean): boolean {
    if (this.machineCounts.has(app)) return true;
    const { reader, listing } = this;
    const lent = reader.borrowedCopy(app);
    if (lent !== undefined) return lent.staleMs === 0 && reader.machines(app) === undefined;
    // A region that is unreachable or stale may have gained the app, and could not have told the index either.
    if (!reader.isCurrent || reader.link.mirror.get(app)?.failure !== undefined) return false;
    const isWhole = listing.status === "known" && reader.link.peers.primary?.isLoading !== true;
    return isWhole || !isIndexed(reader.name, app);
  }

  /** Updates the catalog if the region has become unreachable, or has come back. */
  checkLink(): void {
    const { reader } = this;
    const nowMs = this.#catalog.options.clock.monotonicMs();
    // `reader.link.contact` says whether the region is reachable now. `reader.contact` is the value that was last
    // published with the region's machines. If the two differ, every app must be published again.
    if (reader.contact !== reader.link.contact) {
      reader.contact = reader.link.contact;
      for (const app of this.machineCounts.keys()) this.#catalog.apps.publishChange(app, "present");
    }
    this.listing.update(nowMs);
  }

  /** Adds or removes all apps, because the region has just become listed or unlisted. */
  #updateAllApps(): void {
    const { link, borrowed } = this.reader;
    const apps = [...link.mirror.apps(), ...(borrowed?.apps() ?? []), ...this.machineCounts.keys()];
    for (const app of new Set(apps)) this.#updateApp(app);
  }

  #updateApp(app: string): void {
    const { clock, machinesMax } = this.#catalog.options;
    const { reader, listing } = this;
    // A borrowed copy does not depend on the replica, so it is listed even while the replica cannot list its apps.
    const isListed = listing.isListed || (!listing.isTooLarge && reader.borrowedCopy(app) !== undefined);
    const machines = isListed ? reader.machines(app) : undefined;
    if (machines === undefined) return this.#removeApp(app);
    this.#catalog.totalMachines += machines.instances.length - (this.machineCounts.get(app) ?? 0);
    this.machineCounts.set(app, machines.instances.length);
    if (machines.leftOut === undefined) this.truncatedApps.delete(app);
    else this.truncatedApps.add(app);
    if (reader.link.mirror.get(app)?.part?.age_ms === undefined) this.laggingApps.delete(app);
    else this.laggingApps.add(app);
    this.#catalog.apps.publishChange(app, "present");
    // If this update has taken the catalog over its limit, the whole region is left out.
    if (this.#catalog.totalMachines > machinesMax) listing.unlistAsTooLarge(clock.monotonicMs());
  }

  #removeApp(app: string): void {
    const count = this.machineCounts.get(app);
    if (count === undefined) return;
    this.#catalog.totalMachines -= count;
    this.machineCounts.delete(app);
    this.truncatedApps.delete(app);
    this.laggingApps.delete(app);
    const runsElsewhere = [...this.#catalog.regions.values()].some((other) => other.machineCounts.has(app));
    this.#catalog.apps.publishChange(app, runsElsewhere ? "present" : "gone");
  }
}
