/**
 * The forwarding map: which regions have an app. It is built from the global tier's tables, and separate from them, so that a
 * lookup is a single hash access. Each app's routes are one frozen array that is replaced as a whole, so a reader never sees a
 * mixture of old and new.
 */
import { assert, type Hlc } from "@patina/base";
import { AppNames } from "./app-names.js";

export type PlacementClass = "serving" | "standby";

/** One row of the index: the region has the app. */
export interface Route {
  readonly region: string;
  readonly class: PlacementClass;
  /** The region's generation when it published the row. */
  readonly generation: number;
  readonly highWater: Hlc;
}

const NO_ROUTES: readonly Route[] = Object.freeze([]);

export class Fib {
  readonly #routesByApp = new Map<string, readonly Route[]>();
  readonly #appsByRegion = new Map<string, number>();
  readonly names = new AppNames();

  /** Apps with at least one route. */
  get size(): number {
    return this.#routesByApp.size;
  }

  /** Apps with a route to this region. */
  appsIn(region: string): number {
    return this.#appsByRegion.get(region) ?? 0;
  }

  /** Replaces all routes of the app, at most one per region. An empty list removes the app. */
  set(app: string, routes: readonly Route[]): void {
    assert(new Set(routes.map(({ region }) => region)).size === routes.length, "one route per app and region");
    for (const { region } of this.lookup(app)) this.#count(region, -1);
    for (const { region } of routes) this.#count(region, 1);
    if (this.#routesByApp.has(app) !== routes.length > 0) this.names.set(app, routes.length > 0);
    if (routes.length === 0) this.#routesByApp.delete(app);
    else this.#routesByApp.set(app, Object.freeze([...routes]));
  }

  /** The app's routes, empty for an unknown app. The returned array never changes. */
  lookup(app: string): readonly Route[] {
    return this.#routesByApp.get(app) ?? NO_ROUTES;
  }

  /** Apps whose names begin with `prefix`, in insertion order. */
  *apps(prefix = ""): Generator<string, void, undefined> {
    for (const app of this.#routesByApp.keys()) if (app.startsWith(prefix)) yield app;
  }

  #count(region: string, by: number): void {
    const apps = this.appsIn(region) + by;
    if (apps === 0) this.#appsByRegion.delete(region);
    else this.#appsByRegion.set(region, apps);
  }
}
