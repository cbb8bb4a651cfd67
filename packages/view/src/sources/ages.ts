/** The ages in a `Composed`, which grow while its placement stays the same. */
import type { PlacedRegion } from "@patina/router";
import type { Held, Mirror } from "../link/mirror.js";

/** A function of its own, since a closure in the caller would keep all the caller's variables for as long as the app is followed. */
export function liveAgeOf<Part>(mirror: Mirror<Part>, held: Readonly<Held<Part>>): (nowMs: number) => number {
  return (nowMs) => mirror.ageMs(held, nowMs);
}

/** `live` has the ages of the links that send changes; the other regions age with the clock. */
export function ageAt(
  regions: readonly PlacedRegion[],
  madeMs: number,
  live: readonly ((nowMs: number) => number)[],
): (nowMs: number) => number {
  const oldestMs = Math.max(0, ...regions.map(({ ageMs, source }) => (source === "index" ? 0 : ageMs)));
  const [only] = live;
  if (oldestMs === 0 && live.length === 1 && only !== undefined) return only;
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
