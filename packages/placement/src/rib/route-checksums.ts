/**
 * Gives a region the checksums with which it verifies its routes (its "this region runs that app" rows) in the global
 * index. The router computes them from its in-memory map (`Fib`), not from the stored rows.
 *
 * Suppose that the stored row for `shop` is wrong, and the map has kept the correct, older route. The checksum would
 * look right, so the region would never repair the row. A checksum that covers a row that was kept out of the map is
 * therefore replaced by null, which makes the region read the rows themselves.
 */
import { partOf as hashBucketOf } from "@patina/base";
import type { Fib, Route } from "../fib.js";
import type { RegionState } from "../grade.js";
import type { Quarantine, RowName } from "./quarantine.js";
import { REGION_NAME, type Validated } from "./rows.js";

export class RouteChecksums {
  readonly #fib: Fib;
  /** Lists the invalid rows that were kept out of the map. */
  readonly #quarantine: Quarantine;
  /**
   * A row is also kept out if an operator has switched it off, or if it is invalid while the quarantine is full. Of
   * these "ignored" rows, only the hash buckets are remembered, by region.
   */
  #ignoredBuckets = new Map<string, Set<number>>();

  constructor(fib: Fib, quarantine: Quarantine) {
    this.#fib = fib;
    this.#quarantine = quarantine;
  }

  /** Returns `count` checksums. With 8, the first covers the apps in the hash buckets 0, 8, 16 and so on. */
  reliableSums(region: string, count: number): (number | null)[] {
    const sums: (number | null)[] = this.#fib.sumsOf(region, count);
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
 * Whether a stored row is a valid route with the same checksum as the route that the map keeps in its place. Ignoring
 * such a row hides nothing from the region, so the caller can skip `noteIgnoredRow`.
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
