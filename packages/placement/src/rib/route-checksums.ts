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
  /** For each region, the hash buckets of all other rows that were kept out. */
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

/** Whether the row is a valid route with the same checksum as the route that is already in the map. */
export function hasSameChecksum(
  validation: Validated<Route | RegionState>,
  retainedState: Route | RegionState | undefined,
): boolean {
  if ("bad" in validation || retainedState === undefined) return false;
  // Only routes have a `class` (serving or standby). The checksum also covers `generation`, which a restore increases.
  if (!("class" in validation.good) || !("class" in retainedState)) return false;
  return validation.good.class === retainedState.class && validation.good.generation === retainedState.generation;
}
