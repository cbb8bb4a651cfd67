/** The ages in a `Composed`, which grow while its placement stays the same. */
import type { PlacedRegion } from "@patina/placement";
import type { Held, Mirror } from "../link/mirror.js";
import type { Composed } from "../seen.js";
import type { FleetPart, RegionPart } from "../wire/messages.js";

/** An empty list of regions stands for all links, without the regions that age with the clock. */
type AgeOf = Composed["ageMs"];

/** A function of its own, since a closure in the caller would keep all the caller's variables for as long as the app is followed. */
export function regionAgeOf(mirror: Mirror<RegionPart>, held: Readonly<Held<RegionPart>>, region: string): AgeOf {
  return (nowMs, wanted) => (isWanted(region, wanted) ? mirror.ageMs(held, nowMs) : 0);
}

/** A router's link to a slow region ages only that region. */
export function fleetAgeOf(mirror: Mirror<FleetPart>, held: Readonly<Held<FleetPart>>): AgeOf {
  return (nowMs, wanted) => {
    const regions = held.part?.regions ?? [];
    let slowerMs = regions.length === 0 ? 0 : undefined;
    for (const { region } of regions)
      if (isWanted(region, wanted)) slowerMs = Math.max(slowerMs ?? 0, mirror.slowerMs(region));
    return slowerMs === undefined ? 0 : mirror.ageMs(held, nowMs) + slowerMs;
  };
}

function isWanted(region: string, wanted: readonly string[] | undefined): boolean {
  return wanted === undefined || wanted.length === 0 || wanted.includes(region);
}

/** `live` has the ages of the links that send changes; the other regions age with the clock. */
export function ageAt(regions: readonly PlacedRegion[], madeMs: number, live: readonly AgeOf[]): AgeOf {
  const ageing = regions.filter(({ ageMs, source }) => ageMs > 0 && source !== "index");
  const [only] = live;
  if (ageing.length === 0 && live.length === 1 && only !== undefined) return only;
  return (nowMs, wanted, withoutLate) => {
    let oldestMs = 0;
    for (const { region, ageMs } of ageing)
      if ((wanted?.includes(region) ?? true) && withoutLate?.includes(region) !== true)
        oldestMs = Math.max(oldestMs, Math.ceil(ageMs + nowMs - madeMs));
    for (const ageOf of live) oldestMs = Math.max(oldestMs, ageOf(nowMs, wanted));
    return oldestMs;
  };
}

/** The region as it is `byMs` later. */
export function aged<T extends PlacedRegion>(region: T, byMs: number): T {
  return region.ageMs === 0 ? region : { ...region, ageMs: Math.ceil(region.ageMs + byMs) };
}
