/** The ages in a `Composed`, which grow while its placement stays the same. */
import type { PlacedRegion } from "@patina/placement";
import type { Held, Mirror } from "../link/mirror.js";
import type { Composed } from "../seen.js";

/** A function of its own, since a closure in the caller would keep all the caller's variables for as long as the app is followed. */
export function liveAgeOf<Part>(mirror: Mirror<Part>, held: Readonly<Held<Part>>): (nowMs: number) => number {
  return (nowMs) => mirror.ageMs(held, nowMs);
}

/** `live` has the ages of the links that send changes; the other regions age with the clock. */
export function ageAt(
  regions: readonly PlacedRegion[],
  madeMs: number,
  live: readonly ((nowMs: number) => number)[],
): Composed["ageMs"] {
  const ageing = regions.filter(({ ageMs, source }) => ageMs > 0 && source !== "index");
  const [only] = live;
  if (ageing.length === 0 && live.length === 1 && only !== undefined) return only;
  return (nowMs, wanted) => {
    let oldestMs = 0;
    for (const { region, ageMs } of ageing)
      if (wanted?.includes(region) ?? true) oldestMs = Math.max(oldestMs, Math.ceil(ageMs + nowMs - madeMs));
    for (const ageOf of live) oldestMs = Math.max(oldestMs, ageOf(nowMs));
    return oldestMs;
  };
}

/** The region as it is `byMs` later. */
export function aged<T extends PlacedRegion>(region: T, byMs: number): T {
  return region.ageMs === 0 ? region : { ...region, ageMs: Math.ceil(region.ageMs + byMs) };
}
