/**
 * Combines an app's machines from all regions of the catalog into one list, with each machine's health. Most callers
 * get the same list, which is cached until the app changes.
 */
import {
  type EndpointRules,
  hasUnconfirmed,
  type ListedMachine,
  listMachines,
  type MachineRow,
} from "@patina/endpoints";
import type { CatalogApps } from "./catalog-apps.ts";
import type { CatalogRegion } from "./catalog-region.ts";
import type { AppInRegion } from "./region-reader.ts";

/**
 * The filter that the caller will apply to the list, such as a tag. Here it only affects health, as `get` explains.
 * The catalog's clients see the tags, so one without a filter may still select by them.
 */
type CallerFilter = (row: MachineRow) => boolean;

interface ListOptions {
  readonly rules: EndpointRules;
  readonly isLocal?: (app: string) => boolean;
}

export class MachineLists {
  readonly #apps: CatalogApps;
  readonly #regions: ReadonlyMap<string, CatalogRegion>;
  readonly #options: ListOptions;

  constructor(apps: CatalogApps, regions: ReadonlyMap<string, CatalogRegion>, options: ListOptions) {
    this.#apps = apps;
    this.#regions = regions;
    this.#options = options;
  }

  get(app: string, onlyRegion?: string, filter?: CallerFilter): readonly ListedMachine[] {
    const entry = this.#apps.get(app);
    if (entry === undefined) return [];
    // The list for a single region is never cached.
    if (onlyRegion !== undefined) return this.#build(app, this.#readRegions(app), filter, onlyRegion);
    if (filter === undefined && entry.cachedList !== undefined) return entry.cachedList;

    // A machine is "unconfirmed" if its row may be outdated. Such a machine gets traffic only if no other machine can
    // replace it. Say that the only machine tagged `primary` is unconfirmed. A caller without a filter should use the
    // other machines, but a caller that filters by `primary` has no others. The two callers need different lists.
    const byRegion = this.#readRegions(app);
    if (filter !== undefined && hasUnconfirmed(byRegion)) return this.#build(app, byRegion, filter);
    // Either there is no filter, or no machine is unconfirmed and the filter has no effect. The list can be shared.
    entry.cachedList ??= this.#build(app, byRegion, filter);
    return entry.cachedList;
  }

  #readRegions(app: string): AppInRegion[] {
    return [...this.#regions.values()].flatMap(({ machineCounts, reader }) =>
      machineCounts.has(app) ? (reader.machines(app) ?? []) : [],
    );
  }

  /** Builds the list, sorted by region and id, because Traefik matches the entries of two responses by position. */
  #build(app: string, byRegion: readonly AppInRegion[], filter?: CallerFilter, onlyRegion?: string): ListedMachine[] {
    const { rules, isLocal } = this.#options;
    return listMachines(byRegion, rules, onlyRegion, filter ?? "own-tags", isLocal?.(app))
      .filter((it) => this.#regions.has(it.region)) // A machine may have moved to a region outside the catalog.
      .sort((a, b) => compare(a.region, b.region) || compare(a.id, b.id));
  }
}

function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
