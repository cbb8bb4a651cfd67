/** The ages in a `Composed`, which grow while its placement stays the same. */
import type { PlacedRegion } from "@patina/router";

/** `live` has the ages of the links that send changes; the other regions age with the clock. */
export function ageAt(
  regions: readonly PlacedRegion[],
  madeMs: number,
  live: readonly ((nowMs: number) => number)[],
): (nowMs: number) => number {
  const oldestMs = Math.max(0, ...regions.map(({ ageMs, source }) => (source === "index" ? 0 : ageMs)));
  return (nowMs) => {
    let ageMs = oldestMs === 0 ? 0 : Math.ceil(oldestMs + nowMs - madeMs);
    for (const ageOf of live) ageMs = Math.max(ageMs, ageOf(nowMs));
    return ageMs;
  };
}

/** The region as it is `byMs` later. */
export function aged<T extends PlacedRegion>(region: T, byMs: number): T {
  return region.ageMs === 0 ? region : { ...region, ageMs: Math.ceil(region.ageMs + byMs) };
}
