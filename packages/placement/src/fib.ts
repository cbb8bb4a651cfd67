/**
 * A router's in-memory map from each app to the regions that run it. As in IP routing, it is called the FIB (forwarding
 * information base), and one app's entry for one region is a route. The map is built from the global tier's tables but
 * kept separately, so that it can retain a damaged row's last valid state, and a lookup never waits for the disk. An
 * app's routes are replaced as a whole, so a reader never sees a mixture of old and new routes.
 */
import { assert, PartSums } from "@patina/base";
import { AppNames } from "./app-names.ts";
import { NameTable } from "./names/name-table.ts";
import { emptyBytes } from "./names/page.ts";
import { type Route, RouteCodec } from "./route-codec.ts";

export type { PlacementClass, Route } from "./route-codec.ts";

/**
 * The most regions per app. No fleet has this many, so further routes must come from damaged rows, and are left out.
 */
const ROUTES_MAX = 2000;
const NO_ROUTES: readonly Route[] = Object.freeze([]);
/** A scratch buffer that every call of `set` reuses. */
const encoded = emptyBytes();

interface RegionTotals {
  apps: number;
  /** Running checksums of the region's routes, one for each hash bucket ("part") of app names. */
  readonly sums: PartSums;
}

export class Fib {
  /** Each app's routes as bytes, which `#codec` encodes and decodes. */
  readonly #table = new NameTable();
  readonly #codec = new RouteCodec();
  readonly #regions = new Map<string, RegionTotals>();
  readonly names = new AppNames();

  /** Apps with at least one route. */
  get size(): number {
    return this.#table.size;
  }

  /** Apps with a route to this region. */
  appCountIn(region: string): number {
    return this.#regions.get(region)?.apps ?? 0;
  }

  /**
   * Divides the region's apps into `count` hash buckets, and returns a checksum of each bucket's routes. The region
   * compares them with its own, to find wrong routes without reading all of them.
   */
  bucketChecksumsOf(region: string, count: number): number[] {
    return (this.#regions.get(region)?.sums ?? new PartSums()).checksumsForParts(count);
  }

  /** Replaces all routes of the app, at most one per region. An empty list removes the app. */
  set(app: string, givenRoutes: readonly Route[]): void {
    const routes = givenRoutes.length > ROUTES_MAX ? givenRoutes.slice(0, ROUTES_MAX) : givenRoutes;
    assert(routes.every(isFirstOfRegion), "one route per app and region");
    this.#codec.encode(routes, encoded);
    const previousBytes = this.#table.set(app, routes.length === 0 ? undefined : encoded);
    for (const route of routes) this.#adjustRegionTotals(app, route, 1);
    for (const route of previousBytes === undefined ? NO_ROUTES : this.#codec.decode(previousBytes)) {
      this.#adjustRegionTotals(app, route, -1);
      // Encoded routes refer to shared, reference-counted entries in the codec. `encode` took this reference.
      this.#codec.release(route);
    }
    const hadRoutes = previousBytes !== undefined;
    const hasRoutes = routes.length > 0;
    if (hadRoutes !== hasRoutes) this.names.set(app, hasRoutes);
  }

  /** The app's routes, empty for an unknown app. The returned array never changes. */
  lookup(app: string): readonly Route[] {
    const bytes = this.#table.get(app);
    return bytes === undefined ? NO_ROUTES : this.#codec.decode(bytes);
  }

  /** The next `count` apps after this name, in the order of names. */
  appsAfter(after: string, count: number): string[] {
    // Appending a NUL gives the smallest name that sorts after `after`.
    return this.#table.names(`${after}\0`, count);
  }

  #adjustRegionTotals(app: string, route: Route, by: 1 | -1): void {
    let totals = this.#regions.get(route.region);
    if (totals === undefined) this.#regions.set(route.region, (totals = { apps: 0, sums: new PartSums() }));
    totals.apps += by;
    totals.sums.add(app, route, by);
    if (totals.apps === 0) this.#regions.delete(route.region);
  }
}

function isFirstOfRegion(route: Route, at: number, routes: readonly Route[]): boolean {
  return at === 0 || routes.findIndex(({ region }) => region === route.region) === at;
}
