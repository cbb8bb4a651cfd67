/**
 * Hashes a replica's holdings: for each database that writes (an origin), the transactions that the replica has
 * applied. Members compare these hashes to see cheaply whether they have the same transactions.
 *
 * The hash is the sum of one contribution per origin, so a single origin can be updated or left out by subtraction. It
 * is computed in two 32-bit halves, `high` and `low`, each of which wraps around (`>>> 0`).
 */
import { hash32 } from "./hash.ts";
import type { Holding, Holdings } from "./holding.ts";
import type { OriginId } from "./ids.ts";

/**
 * Returns a 64-bit hash of the holdings as 16 hex digits, independent of the order of the origins. A collision makes
 * two members miss a difference in one of 2^64 comparisons.
 */
export function holdingsHash(holdings: Holdings): string {
  let high = 0;
  let low = 0;
  for (const [origin, holding] of holdings) {
    const halves = holdingHash(origin, holding);
    high = (high + halves[0]) >>> 0;
    low = (low + halves[1]) >>> 0;
  }
  return formatHashAsHex(high, low);
}

/** One origin's contribution to `holdingsHash`, which is the sum of all contributions. */
export function holdingHash(origin: OriginId, { head, gaps }: Holding): readonly [high: number, low: number] {
  const text = `${origin}:${head}:${gaps.toString()}`;
  return [hash32(text, 1), hash32(text, 2)];
}

export function formatHashAsHex(high: number, low: number): string {
  return high.toString(16).padStart(8, "0") + low.toString(16).padStart(8, "0");
}
