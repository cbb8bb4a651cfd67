/**
 * Lists the machines of all apps, for interfaces that serve everything at once, such as the Consul API and Prometheus
 * discovery. The catalog subscribes to every app on its connection (link) to each region. It reads the machines from
 * the links' caches instead of keeping its own copy.
 */
import type { EndpointRules, ListedMachine, MachineRow } from "@patina/endpoints";
import type { Cancel, Clock } from "../clock.ts";
import type { RegionLink } from "../sources/region-state.ts";
import type { BorrowedRegion } from "../worker/borrowed-region.ts";
import { ageOfAllAppsMs, ageOfAppMs } from "./catalog-age.ts";
import { CatalogApps } from "./catalog-apps.ts";
import { CatalogRegion, type SharedCatalogState } from "./catalog-region.ts";
import { MachineLists } from "./machine-lists.ts";
import type { RegionStatus } from "./region-listing.ts";
import { RegionReader } from "./region-reader.ts";
import { waitForChanges } from "./wait-for-changes.ts";

export const defaultCatalogLimits = {
  /** The most machines in the catalog. A region that would exceed this limit is left out, as if it were unreachable. */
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
  /** Whether the cluster's record declares the app local. Call `onLocalAppsChanged` when the record changes. */
  readonly isLocal?: (app: string) => boolean;
}

const CHECK_EVERY_MS = 500;

export class Catalog {
  readonly #options: CatalogOptions;
  readonly #regions = new Map<string, CatalogRegion>();
  /** The apps' names and versions, which the regions keep up to date. */
  readonly #apps: CatalogApps;
  readonly #sharedWithRegions: SharedCatalogState;
  readonly #lists: MachineLists;
  #cancelCheck: Cancel | undefined;

  constructor(options: CatalogOptions) {
    this.#options = options;
    this.#apps = new CatalogApps(options.clock);
    this.#sharedWithRegions = { options, regions: this.#regions, apps: this.#apps, totalMachines: 0 };
    this.#lists = new MachineLists(this.#apps, this.#regions, options);
    this.#checkRegions();
  }

  /**
   * Adds or replaces a region, or removes it if `link` is undefined. `borrowed` is a fallback for this agent's own
   * region: while the local replica is stale, it supplies apps that were fetched from a router or a peer.
   */
  setRegion(name: string, link: RegionLink | undefined, borrowed?: BorrowedRegion): void {
    this.#regions.get(name)?.listing.end();
    this.#regions.delete(name);
    if (link === undefined) return;
    const region = new CatalogRegion(new RegionReader(name, link, borrowed), this.#sharedWithRegions);
    this.#regions.set(name, region);
    region.subscribe();
  }

  #checkRegions(): void {
    for (const region of this.#regions.values()) region.checkLink();
    this.#cancelCheck = this.#options.clock.after(CHECK_EVERY_MS, () => this.#checkRegions());
  }

  /**
   * Returns the version of one app, or of the whole catalog. Every change increases the version. Versions are based on
   * the wall clock, so they also increase across restarts.
   */
  version(app?: string): number {
    if (app === undefined) return this.#apps.latestVersion;
    return this.#apps.get(app)?.version ?? this.#apps.latestVersion;
  }

  /**
   * Returns the names of all regions, or of those with one of these statuses:
   * - `loading`: the region's apps are still arriving.
   * - `known`: all its apps have arrived.
   * - `unknown`: loading has failed.
   * - `lost`: the region has been missing for longer than `keepMs`.
   */
  regions(...statuses: readonly RegionStatus[]): string[] {
    return [...this.#regions]
      .filter(([, { listing }]) => statuses.length === 0 || statuses.includes(listing.status))
      .map(([name]) => name);
  }

  apps(): string[] {
    return this.#apps.sortedNames();
  }

  isLocal(app: string): boolean {
    return this.#options.isLocal?.(app) === true;
  }

  onLocalAppsChanged(): void {
    for (const app of this.apps()) this.#apps.publishChange(app, "present");
  }

  /** Resolves an app's name case-insensitively. */
  appNamed(name: string): string {
    return this.#apps.resolveName(name);
  }

  /**
   * Returns the app's machines with their health. With `region`, health is evaluated as if there were no other regions.
   * `isAccepted` is the filter that the caller will apply, such as a tag. It removes no machine here, and only decides
   * which machines can take over from a machine whose row may be outdated.
   */
  machines(app: string, region?: string, isAccepted?: (row: MachineRow) => boolean): readonly ListedMachine[] {
    return this.#lists.get(app, region, isAccepted);
  }

  /**
   * Returns the address of the worker that runs a machine. Undefined if the machine has the same address as its worker,
   * or if the region has not sent the worker's address.
   */
  nodeHost(app: string, { region, worker = "" }: ListedMachine): string | undefined {
    const nodes = this.#regions.get(region)?.reader.part(app)?.nodes;
    return nodes !== undefined && Object.hasOwn(nodes, worker) ? nodes[worker] : undefined;
  }

  /** Whether the region has sent this app, although it may still be loading others. */
  hasArrived(region: string, app: string | undefined): boolean {
    return app !== undefined && this.#regions.get(region)?.machineCounts.has(app) === true;
  }

  /**
   * Returns the regions that may run the app, although the catalog has none of its machines there. `mayHave` says
   * whether the routers' index lists an app in a region.
   */
  regionsInDoubt(app: string, mayHave: (region: string, app: string) => boolean): string[] {
    const inDoubt: string[] = [];
    for (const [name, region] of this.#regions) if (!region.knows(app, mayHave)) inDoubt.push(name);
    return inDoubt;
  }

  /** Whether long values were omitted from the app's rows, in any region or in the given one. */
  isShortened(app: string, region?: string): boolean {
    if (region !== undefined) return this.#regions.get(region)?.reader.part(app)?.shortened === true;
    return [...this.#regions.values()].some(({ reader }) => reader.part(app)?.shortened === true);
  }

  /**
   * How far out of date this app, or any app, may be. It is 0 while all its regions are current. If `region` names one
   * of the catalog's regions, the others do not count.
   */
  ageMs(app?: string, region?: string): number {
    const { clock } = this.#options;
    const named = region === undefined ? undefined : this.#regions.get(region);
    const regions = named === undefined ? this.#regions.values() : [named];
    return app === undefined ? ageOfAllAppsMs(regions, clock) : ageOfAppMs(app, regions, clock);
  }

  /** Calls `done` once the region confirms that the app's changes up to now have arrived, or after `withinMs`. */
  whenCurrent(region: string, app: string, withinMs: number, done: () => void): void {
    const reader = this.#regions.get(region)?.reader;
    if (reader === undefined) return done();
    waitForChanges(reader.link, app, this.#options.clock, withinMs, done);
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

  /** A change to `Shop` is reported twice: as `Shop`, and as `shop`. */
  onAppChanged(onChanged: (app: string) => void): void {
    this.#apps.listeners.add(onChanged);
  }

  close(): void {
    this.#cancelCheck?.();
  }

  #whyMissing({ reader, listing }: CatalogRegion): string {
    if (!listing.isTooLarge) return reader.link.failure ?? "its agents are still catching up";
    return `the catalog holds at most ${this.#options.machinesMax} machines: point your tools at each region's own agents`;
  }
}
