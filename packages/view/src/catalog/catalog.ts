/**
 * Lists the machines of all apps, for interfaces that serve everything at once, such as the Consul API and Prometheus
 * discovery. The catalog subscribes to every app on each region's link, and reads the machines from the links' caches
 * instead of keeping its own copy.
 *
 * When an app changes in a region, the catalog recounts its machines, gives it a new version, and notifies the
 * listeners. The app's list is built when it is next read. A region that stays unreachable, or has too many machines,
 * is unlisted, which removes all its apps in the same way.
 */
import {
  type EndpointRules,
  type ListedMachine,
  hasUnconfirmed,
  listMachines,
  type MachineRow,
} from "@patina/endpoints";
import { appNamed, AppNames } from "@patina/placement";
import type { Cancel, Clock } from "../clock.js";
import type { RegionLink } from "../sources/region-answers.js";
import type { BorrowedRegion } from "../worker/borrowed-region.js";
import { RegionListing, type RegionStatus } from "./region-listing.js";
import { RegionReader } from "./region-reader.js";

export const defaultCatalogLimits = {
  /** A region that would take the catalog over this limit is rejected, and then ages like an unreachable region. */
  machinesMax: 200_000,
  /** The most targets in one response to Prometheus. */
  targetsMax: 50_000,
} as const;

export interface CatalogOptions {
  readonly clock: Clock;
  readonly rules: EndpointRules;
  /** How long an unreachable region's machines stay listed. */
  readonly keepMs: number;
  readonly machinesMax: number;
}

interface Region {
  /** Reads an app's state (`part`) from the cache (`mirror`) of the connection to the region (`link`). */
  readonly reader: RegionReader;
  /** Decides whether the region's machines are listed. */
  readonly listing: RegionListing;
  /** The number of machines of each listed app. */
  readonly machineCounts: Map<string, number>;
  /** The apps that have more machines than an agent sends. */
  readonly truncatedApps: Set<string>;
}

interface App {
  readonly version: number;
  /** Computed when it is first read. */
  cachedList?: readonly ListedMachine[];
}

const CHECK_EVERY_MS = 500;

export class Catalog {
  readonly #options: CatalogOptions;
  readonly #regions = new Map<string, Region>();
  readonly #apps = new Map<string, App>();
  readonly #names = new AppNames();
  readonly #listeners = new Set<(app: string) => void>();
  #cancelCheck: Cancel | undefined;
  #totalMachines = 0;
  #version: number;

  constructor(options: CatalogOptions) {
    this.#options = options;
    this.#version = Math.max(1, Math.floor(options.clock.now().wallMs));
    this.#checkRegions();
  }

  /**
   * Adds or replaces a region, or removes it if there is no link. While a worker's own replica is stale, it reads its
   * region's requested apps through a router, and `borrowed` supplies those.
   */
  setRegion(name: string, link: RegionLink | undefined, borrowed?: BorrowedRegion): void {
    const { clock, keepMs } = this.#options;
    this.#regions.get(name)?.listing.end();
    this.#regions.delete(name);
    if (link === undefined) return;
    const region: Region = {
      reader: new RegionReader(name, link, borrowed, clock),
      listing: new RegionListing(link, clock.monotonicMs(), keepMs, () => this.#updateAllApps(region)),
      machineCounts: new Map(),
      truncatedApps: new Set(),
    };
    this.#regions.set(name, region);
    // These listeners cannot be removed, so they do nothing once the region has been replaced.
    const isPresent = (): boolean => this.#regions.get(name) === region;
    const onAppChanged = (app: string): void => {
      if (isPresent() && region.listing.isListed) this.#updateApp(region, app);
    };
    link.mirror.onChanged(onAppChanged);
    borrowed?.onChanged(onAppChanged);
    link.onStatusChange(() => {
      if (isPresent()) this.#checkRegion(region);
    });
    link.followAll(true);
  }

  #checkRegions(): void {
    for (const region of this.#regions.values()) this.#checkRegion(region);
    this.#cancelCheck = this.#options.clock.after(CHECK_EVERY_MS, () => this.#checkRegions());
  }

  #checkRegion({ reader, listing, machineCounts }: Region): void {
    const nowMs = this.#options.clock.monotonicMs();
    // The cached lists depend on `contact`: whether the region is live, unreachable or only just back.
    const hasContactChanged = reader.contact !== reader.link.contact;
    if (hasContactChanged) {
      reader.contact = reader.link.contact;
      for (const app of machineCounts.keys()) this.#publishChange(app, "present");
    }
    listing.update(nowMs);
  }

  /** Adds or removes all apps of a region that has just become listed or unlisted. */
  #updateAllApps(region: Region): void {
    const apps = region.listing.isListed ? region.reader.link.mirror.apps() : region.machineCounts.keys();
    for (const app of [...apps]) this.#updateApp(region, app);
  }

  #updateApp(region: Region, app: string): void {
    const { reader, listing, machineCounts, truncatedApps } = region;
    const { clock, machinesMax } = this.#options;
    const machines = listing.isListed ? reader.machines(app) : undefined;
    if (machines === undefined) return this.#removeApp(region, app);
    this.#totalMachines += machines.instances.length - (machineCounts.get(app) ?? 0);
    machineCounts.set(app, machines.instances.length);
    if (machines.leftOut === undefined) truncatedApps.delete(app);
    else truncatedApps.add(app);
    this.#publishChange(app, "present");
    if (this.#totalMachines > machinesMax) listing.refuse(clock.monotonicMs());
  }

  #removeApp({ machineCounts, truncatedApps }: Region, app: string): void {
    const size = machineCounts.get(app);
    if (size === undefined) return;
    this.#totalMachines -= size;
    machineCounts.delete(app);
    truncatedApps.delete(app);
    const runsElsewhere = [...this.#regions.values()].some((other) => other.machineCounts.has(app));
    this.#publishChange(app, runsElsewhere ? "present" : "gone");
  }

  /** Gives the app a new version, which discards its cached list, and notifies the listeners. */
  #publishChange(app: string, presence: "present" | "gone"): void {
    const isThere = presence === "present";
    this.#version = Math.max(this.#version + 1, Math.floor(this.#options.clock.now().wallMs));
    if (isThere !== this.#apps.has(app)) this.#names.set(app, isThere);
    if (isThere) this.#apps.set(app, { version: this.#version });
    else this.#apps.delete(app);
    for (const name of new Set([app, app.toLowerCase()])) for (const onChanged of this.#listeners) onChanged(name);
  }

  /**
   * Increases with every change. It is based on the wall clock in milliseconds, so it also increases across restarts.
   */
  version(app?: string): number {
    if (app === undefined) return this.#version;
    return this.#apps.get(app)?.version ?? this.#version;
  }

  /**
   * All regions, or only those with one of these statuses. A region is `loading` until all its apps have arrived, and
   * then `known`. If it fails while loading, it becomes `unknown`, and after a long outage later on, `lost`.
   */
  regions(...statuses: readonly RegionStatus[]): string[] {
    return [...this.#regions]
      .filter(([, { listing }]) => statuses.length === 0 || statuses.includes(listing.status))
      .map(([name]) => name);
  }

  apps(): string[] {
    return [...this.#apps.keys()].sort();
  }

  /** Resolves an app's name case-insensitively. */
  appNamed(name: string): string {
    const lower = name.toLowerCase();
    return appNamed(name, this.#apps.has(lower), this.#names.spellingsOf(lower));
  }

  /**
   * The app's machines, sorted by region and id because Traefik pairs two responses by position. With `region`, health
   * is evaluated as if there were no other regions. `isAccepted` is the caller's filter, such as a requested tag.
   */
  machines(app: string, region?: string, isAccepted?: (row: MachineRow) => boolean): readonly ListedMachine[] {
    const appEntry = this.#apps.get(app);
    if (appEntry === undefined) return [];
    const isUnfiltered = region === undefined && isAccepted === undefined;
    if (isUnfiltered && appEntry.cachedList !== undefined) return appEntry.cachedList;
    const byRegion = [...this.#regions.values()].flatMap(({ machineCounts, reader }) =>
      machineCounts.has(app) ? (reader.machines(app) ?? []) : [],
    );
    const list = (): ListedMachine[] =>
      listMachines(byRegion, this.#options.rules, region, isAccepted)
        .filter((it) => this.#regions.has(it.region)) // The copy of a moved machine may name any region.
        .sort((a, b) => compare(a.region, b.region) || compare(a.id, b.id));
    if (region !== undefined) return list();
    // A machine whose row may be outdated ("unconfirmed") loses its traffic only to machines that the caller accepts.
    if (isAccepted !== undefined && hasUnconfirmed(byRegion)) return list();
    // In all other cases, every caller gets the same list, so it is cached.
    appEntry.cachedList ??= list();
    return appEntry.cachedList;
  }

  /** The address of a machine's worker. Undefined if it is the machine's own, or an earlier release sent the app. */
  nodeHost(app: string, { region, worker = "" }: ListedMachine): string | undefined {
    const nodes = this.#regions.get(region)?.reader.part(app)?.nodes;
    return nodes !== undefined && Object.hasOwn(nodes, worker) ? nodes[worker] : undefined;
  }

  /** Whether the region has sent this app, although it may still be loading others. */
  hasArrived(region: string, app: string | undefined): boolean {
    return app !== undefined && this.#regions.get(region)?.machineCounts.has(app) === true;
  }

  /** Whether long values were omitted from the app's rows, in any region or in the given one. */
  isShortened(app: string, region?: string): boolean {
    if (region !== undefined) return this.#regions.get(region)?.reader.part(app)?.shortened === true;
    return [...this.#regions.values()].some(({ reader }) => reader.part(app)?.shortened === true);
  }

  /** How far out of date this app, or any app, may be. It is 0 while all its regions are current. */
  ageMs(app?: string): number {
    let oldestMs = 0;
    for (const { reader, machineCounts } of this.#regions.values()) {
      const isRelevant = app === undefined ? machineCounts.size > 0 : machineCounts.has(app);
      if (isRelevant) oldestMs = reader.ageMs(app, oldestMs); // Returns at least `oldestMs`.
    }
    return oldestMs;
  }

  /** Calls `done` once the region confirms that the app's changes up to now have arrived, or after `withinMs`. */
  whenCurrent(region: string, app: string, withinMs: number, done: () => void): void {
    const reader = this.#regions.get(region)?.reader;
    const nowMs = this.#options.clock.monotonicMs();
    if (reader === undefined) return done();
    reader.whenCurrent(app, nowMs, withinMs, done);
  }

  /** Describes what the catalog is missing. */
  gaps(): string[] {
    const gaps: string[] = [];
    for (const [name, region] of this.#regions) {
      const { status } = region.listing;
      if (status === "unknown" || status === "lost") gaps.push(`region ${name} (${this.#whyMissing(region)})`);
      for (const app of region.truncatedApps) gaps.push(`some machines of ${app} in ${name} (too many)`);
    }
    return gaps;
  }

  /** The listener is also called with the name in lower case when an app with capitals changes. */
  follow(onChanged: (app: string) => void): void {
    this.#listeners.add(onChanged);
  }

  close(): void {
    this.#cancelCheck?.();
  }

  #whyMissing({ reader, listing }: Region): string {
    if (!listing.isRefused) return reader.link.failure ?? "its agents are still catching up";
    return `the catalog holds at most ${this.#options.machinesMax} machines: point your tools at each region's own agents`;
  }
}

function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
