/** Caches the regions' coordinates from their heartbeats, and detects when a region has come, gone or moved. */
import type { Location, RouterView } from "@patina/placement";

export class RegionLocations {
  #cached: ReadonlyMap<string, Location | undefined> = new Map();
  #jsonAtLastUpdate = "";

  /** Returns the same object until the locations change. */
  get(regions: RouterView["regions"]): ReadonlyMap<string, Location | undefined> {
    // Lookups use a newly loaded index at once, so they need its regions before the next `update`.
    if (regions.size !== this.#cached.size) this.#cached = new Map(locationsOf(regions));
    return this.#cached;
  }

  /** Returns whether the locations have changed since the last update. */
  update(regions: RouterView["regions"]): boolean {
    const locations = locationsOf(regions);
    const json = JSON.stringify(locations);
    if (json === this.#jsonAtLastUpdate) return false;
    this.#jsonAtLastUpdate = json;
    this.#cached = new Map(locations);
    return true;
  }
}

function locationsOf(regions: RouterView["regions"]): (readonly [string, Location | undefined])[] {
  return [...regions].map(([region, { location }]) => [region, location] as const);
}
