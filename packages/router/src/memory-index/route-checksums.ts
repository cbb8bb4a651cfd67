/**
 * Computes the checksums with which a region verifies its routes in the global index. A route is a stored row that says
 * that the region runs an app. The checksums come from the router's in-memory map (`Fib`), not from the stored rows.
 *
 * Suppose that the stored row for `shop` is invalid, so the map has kept the older, correct route. The checksum would
 * look right, and the region would never repair the row. So whenever a row is kept out of the map, the checksum for
 * that row's hash bucket is null. Null makes the region read the stored rows.
 */
import { partOf as hashBucketOf } from "@patina/base";
import { type Fib, REGION_NAME, type RegionState, type Route } from "@patina/placement";
import type { Quarantine, RowName } from "./quarantine.ts";
import type { Validated } from "./rows.ts";

export class RouteChecksums {
  readonly #fib: Fib;
  /** Lists the invalid rows that were kept out of the map. */
  readonly #quarantine: Quarantine;
  /**
   * For each region, the hash buckets that contain an "ignored" row. Such a row is kept out of the map without being
   * quarantined, either because an operator has switched the row off, or because the quarantine is full.
   */
  #ignoredBuckets = new Map<string, Set<number>>();

  constructor(fib: Fib, quarantine: Quarantine) {
    this.#fib = fib;
    this.#quarantine = quarantine;
  }

  /** Returns `count` checksums. With 8, the first covers the apps in the hash buckets 0, 8, 16 and so on. */
  reliableSums(region: string, count: number): (number | null)[] {
    const sums: (number | null)[] = this.#fib.bucketChecksumsOf(region, count);
    for (const bucket of this.#ignoredBuckets.get(region) ?? []) sums[bucket % count] = null;
    for (const { app, region: rowRegion } of this.#quarantine.list()) {
      if (rowRegion === region && app !== undefined) sums[hashBucketOf(app) % count] = null;
    }
    return sums;
  }

  /** Records a row that was kept out of the map, but is not listed in the quarantine. */
  noteIgnoredRow({ app, region }: RowName): void {
    const isHeartbeat = app === undefined; // Checksums cover only routes.
    if (isHeartbeat || !REGION_NAME.test(region)) return;
    const buckets = this.#ignoredBuckets.get(region) ?? new Set<number>();
    this.#ignoredBuckets.set(region, buckets.add(hashBucketOf(app)));
  }

  forgetIgnoredRows(): void {
    this.#ignoredBuckets = new Map();
  }
}

/**
 * Whether a stored row is a valid route with the same checksum as the older route in the map. If so, the map's checksum
 * is right even while the stored row is ignored, and `noteIgnoredRow` is unnecessary.
 */
export function hasSameChecksum(
  validation: Validated<Route | RegionState>,
  stateInMap: Route | RegionState | undefined,
): boolean {
  if ("bad" in validation || stateInMap === undefined) return false;
  // Only routes have a `class` (serving or standby). The checksum also covers `generation`, which a restore increases.
  if (!("class" in validation.good) || !("class" in stateInMap)) return false;
  return validation.good.class === stateInMap.class && validation.good.generation === stateInMap.generation;
}
