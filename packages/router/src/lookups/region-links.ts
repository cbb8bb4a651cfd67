/**
 * Keeps a router connected to every region. The router's index says which regions run an app, and the router fetches
 * the app's machines over its connection (link) to each of them.
 *
 * A lookup's result can change although no app has: if fra's heartbeats stop, fra is ranked lower. So four times a
 * second, `reconcile` looks for such changes, and tells the listeners which cached apps to rebuild.
 */
import { gradeOf, isMapMissingAppsOf, type Location, type RouterView } from "@patina/placement";
import { type Cancel, type Columns, columnsOf, type RegionLink } from "@patina/view";
import { createRegionLink, type RegionLinkOptions } from "./create-region-link.ts";
import { HeartbeatWatch } from "./heartbeat-watch.ts";
import { RegionLocations } from "./region-locations.ts";
import { type Unheard, UnheardRegions } from "./unheard-regions.ts";

/** The index in memory: each app's regions (`fib`), each region's last heartbeat, and whether all of it is loaded. */
export interface RouterMap extends Pick<RouterView, "fib" | "regions" | "complete" | "hasAllRegions" | "expected"> {
  /** Set if this router has reopened its database for a restore. */
  readonly switched?: Switched | undefined;
  /**
   * True if this router's copy of the index may lack changes. Each region publishes to only one router, so this happens
   * when another router's changes are overdue. It also happens when this router cannot store changes.
   */
  readonly isStale?: boolean;
}

export interface Switched {
  readonly atMs: number;
  /** By region, the agent that was responding before the switch. A region that was unreachable is not awaited. */
  readonly primaries: ReadonlyMap<string, string>;
}

export interface RegionLinksOptions extends RegionLinkOptions {
  /** Returns the current index. */
  readonly map: () => RouterMap;
}

interface Linked {
  readonly link: RegionLink;
  /** Pings the link, or has its apps rebuilt, when the region's heartbeats change. */
  readonly heartbeatWatch: HeartbeatWatch;
}

export const CHECK_EVERY_MS = 250;

export class RegionLinks {
  readonly #options: RegionLinksOptions;
  readonly #linked = new Map<string, Linked>();
  readonly #appListeners = new Set<(app: string | undefined) => void>();
  readonly #regionListeners = new Set<(region: string, link: RegionLink | undefined) => void>();
  readonly #checkListeners = new Set<() => void>();
  /** What the last `reconcile` knew about possible gaps in the index, as one string so that any change shows. */
  #reliabilityFingerprint = "";
  readonly #unheardRegions: UnheardRegions;
  /**
   * The regions that are running, but whose updates are not reaching the index. For example, fra may publish to a
   * router that this router cannot reach. Lookups may then ask fra even about apps that the index does not list there.
   * - `overdue` has the regions that have missed a heartbeat. Lookups ask them at once.
   * - `all` adds the regions that are only suspected so far. Lookups ask those if they find no healthy machine.
   */
  unheard: Unheard = { all: [], overdue: [] };
  readonly #locations = new RegionLocations();
  #cancelCheck: Cancel | undefined;
  #isClosed = false;
  /** Increases whenever a lookup may have to choose or order regions differently, without a change to the app. */
  planVersion = 0;
  /** The columns that regions send when whole rows are not needed. */
  readonly columns: Columns;

  constructor(options: RegionLinksOptions) {
    this.#options = options;
    this.columns = columnsOf(options.config.endpointRules);
    const respondsOnLink = (region: string): boolean => this.#linked.get(region)?.link.isCurrent === true;
    this.#unheardRegions = new UnheardRegions(options.config, respondsOnLink);
  }

  /** The input for planning a lookup: the index, together with what each link has observed of its region. */
  get index(): RouterView {
    return {
      ...this.#options.map(),
      rttMs: (region) => this.#linked.get(region)?.link.rttMs,
      contactOf: (region) => this.#linked.get(region)?.link.contact,
      isMinority: (region) => this.#linked.get(region)?.link.isMinority === true,
      isIndexUnreliable: (region) =>
        this.#linked.get(region)?.link.isIndexUnreliable === true || this.unheard.all.includes(region),
      unheard: this.unheard.overdue,
    };
  }

  /** Each region's location. The map stays the same object until a region is added, removed or moved. */
  get locations(): ReadonlyMap<string, Location | undefined> {
    return this.#locations.get(this.#options.map().regions);
  }

  get switchedMs(): number | undefined {
    return this.#options.map().switched?.atMs;
  }

  get workingPrimaries(): Switched["primaries"] {
    const primaries = new Map<string, string>();
    for (const [region, { link }] of this.#linked)
      if (link.failure === undefined && link.peers.primary !== undefined) primaries.set(region, link.peers.primary.api);
    return primaries;
  }

  routesOf(app: string): ReturnType<RouterView["fib"]["lookup"]> {
    return this.#options.map().fib.lookup(app);
  }

  all(): Map<string, RegionLink> {
    return new Map([...this.#linked].map(([region, { link }]) => [region, link]));
  }

  /** For a region that the caller knows to be in the index. */
  getOrOpen(region: string): RegionLink {
    return (this.#linked.get(region) ?? this.#openLink(region)).link;
  }

  /** Like `getOrOpen`, but returns undefined instead of creating a link to a region that is not in the index. */
  find(region: string): RegionLink | undefined {
    return (
      this.#linked.get(region)?.link ?? (this.#options.map().regions.has(region) ? this.getOrOpen(region) : undefined)
    );
  }

  /** Creates a further link to a region, which shares nothing with the one for lookups. The caller must close it. */
  createLink(region: string): RegionLink {
    const link = createRegionLink(region, this.columns, this.#options, this.#linked);
    // A late change of the index may still ask for a link, which would otherwise reconnect for ever.
    if (this.#isClosed) link.close();
    return link;
  }

  /** Calls the listener at the end of each `reconcile`. */
  onChecked(listener: () => void): void {
    this.#checkListeners.add(listener);
  }

  /** Adds a listener for apps that may have changed. It gets undefined when gaps in the index may have changed. */
  onChanged(listener: (app: string | undefined) => void): void {
    this.#appListeners.add(listener);
  }

  /** Calls the listener for each existing and each new region, and without a link when a region is removed. */
  onRegion(listener: (region: string, link: RegionLink | undefined) => void): void {
    this.#regionListeners.add(listener);
    for (const [region, { link }] of this.#linked) listener(region, link);
  }

  /** Opens and closes links to match the index, and reports changes to the listeners. It schedules its own next run. */
  reconcile(): void {
    if (this.#isClosed) return;
    const { clock, map: currentIndex, switches: switchedOff } = this.#options;
    this.#cancelCheck?.();
    this.#cancelCheck = clock.after(CHECK_EVERY_MS, () => this.reconcile());
    this.unheard = this.#unheardRegions.check(currentIndex(), clock.now());
    const index = this.index;
    const now = clock.now();
    // `expected` has all regions that may publish to the index, even those that have never sent a heartbeat.
    const regions = new Set([...index.regions.keys(), ...(index.expected ?? [])]);
    for (const [region, { link }] of this.#linked) if (!regions.has(region)) this.#closeLink(region, link);

    // If the index may lack some of fra's apps, lookups also ask fra, unless an operator has switched that off.
    // `reliability` collects every input of that decision. If any input has changed, cached lookups may be outdated.
    const reliability = [
      index.complete,
      index.hasAllRegions,
      switchedOff().features.join(),
      JSON.stringify(this.unheard),
    ];
    for (const region of regions) {
      const { grade: heartbeatGrade } = gradeOf(index.regions.get(region), now, this.#options.config);
      const linked = this.#linked.get(region) ?? this.#openLink(region);
      linked.heartbeatWatch.check(index.regions.get(region), heartbeatGrade);
      const hasAllApps = heartbeatGrade === "fresh" && seemsFullyIndexed(index, region, linked.link);
      reliability.push(region, index.regions.has(region), hasAllApps);
    }
    this.#notifyIfReliabilityChanged(reliability.join());

    // Each app's regions are ordered by distance, so any change of the locations affects all apps.
    const haveLocationsChanged = this.#locations.update(index.regions);
    if (haveLocationsChanged) for (const { link } of this.#linked.values()) this.#invalidateApps(link);
    for (const listener of this.#checkListeners) listener();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelCheck?.();
    for (const { link } of this.#linked.values()) link.close();
  }

  #notifyIfReliabilityChanged(reliability: string): void {
    if (reliability === this.#reliabilityFingerprint) return;
    this.#reliabilityFingerprint = reliability;
    this.planVersion++;
    this.#notify(undefined);
  }

  #openLink(region: string): Linked {
    const link = this.createLink(region);
    const { switched } = this.#options.map();
    const formerPrimary = switched?.primaries.get(region);
    if (switched !== undefined && formerPrimary !== undefined) link.noteInterruption(formerPrimary, switched.atMs);
    link.mirror.onChanged((app) => this.#notify(app));
    link.onStatusChange(() => this.#invalidateApps(link));
    const linked = { link, heartbeatWatch: new HeartbeatWatch(link, () => this.#invalidateApps(link)) };
    this.#linked.set(region, linked);
    for (const listener of this.#regionListeners) listener(region, link);
    return linked;
  }

  #closeLink(region: string, link: RegionLink): void {
    this.#linked.delete(region);
    for (const listener of this.#regionListeners) listener(region, undefined);
    this.#invalidateApps(link);
    link.close();
  }

  #invalidateApps(link: RegionLink): void {
    this.planVersion++;
    for (const app of link.mirror.apps()) this.#notify(app);
  }

  #notify(app: string | undefined): void {
    for (const listener of this.#appListeners) listener(app);
  }
}

/** Whether the index has as many apps as the region's heartbeat counts, and the region is not silent or lagging. */
function seemsFullyIndexed(index: RouterView, region: string, link: RegionLink): boolean {
  return !isMapMissingAppsOf(index, region) && !link.isIndexUnreliable;
}
