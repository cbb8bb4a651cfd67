/**
 * The dashboard and `patina status` ask each region for its unhealthy apps. An unreachable region cannot answer, so
 * every app that it was serving counts as unhealthy there, with the cause `region-lost`. The global index (`map`) lists
 * regions by app, so finding a region's apps takes a scan of all apps, whose result is cached.
 */
import { UNHEALTHY_APPS_MAX } from "@patina/contract";
import { LRUCache } from "lru-cache";
import type { RegionUnhealthyApps } from "../overview-documents.ts";
import type { FleetSource } from "./fleet-source.ts";
import { appNameBatches } from "./region-lists.ts";

/** An unreachable region's apps are found by scanning the index. The scan stops after this many apps. */
const WALKED_MAX = 500_000;
/** How long a scan's result is reused. An unreachable region's entries in the index hardly change. */
const WALK_KEPT_MS = 10_000;

export class UnreachableApps {
  readonly #source: Pick<FleetSource, "map" | "index">;
  /** The last scan of the index, keyed by the set of regions that were unreachable. */
  readonly #indexScans = new LRUCache<string, Promise<Map<string, RegionUnhealthyApps>>>({ max: 1, ttl: WALK_KEPT_MS });

  constructor(source: Pick<FleetSource, "map" | "index">) {
    this.#source = source;
  }

  async listByRegion(unreachable: readonly string[]): Promise<Map<string, RegionUnhealthyApps>> {
    const regions = unreachable.toSorted();
    const key = regions.join();
    const scan = this.#indexScans.get(key) ?? this.#scanIndex(regions);
    // A scan of a partly loaded index may lack apps, so it is not cached.
    if (this.#source.index.isLoaded) this.#indexScans.set(key, scan, { noUpdateTTL: true });
    return scan;
  }

  async #scanIndex(unreachable: readonly string[]): Promise<Map<string, RegionUnhealthyApps>> {
    const served = new Map(unreachable.map((region): [string, string[]] => [region, []]));
    let scannedCount = 0;
    for await (const names of appNameBatches(this.#source.map)) {
      for (const app of names) {
        for (const route of this.#source.map.lookup(app))
          if (route.class === "serving") served.get(route.region)?.push(app);
      }
      scannedCount += names.length;
      if (scannedCount > WALKED_MAX || [...served.values()].every((apps) => apps.length > UNHEALTHY_APPS_MAX)) break;
    }
    const listOf = (apps: string[]): RegionUnhealthyApps => ({
      byCause: { "region-lost": apps.slice(0, UNHEALTHY_APPS_MAX) },
      isWhole: scannedCount <= WALKED_MAX && apps.length <= UNHEALTHY_APPS_MAX,
    });
    return new Map([...served].map(([region, apps]) => [region, listOf(apps)]));
  }
}
