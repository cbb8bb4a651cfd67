/**
 * Shortens an endpoint list for a client that wants only the nearest `count` machines. `callerList` passes the regions
 * in order of preference, each with its usable machines (`used`) and its share of the traffic, in capacity slots
 * (`seats`).
 *
 * Usually one region has all the slots, and the first machines are taken. Otherwise the short list mirrors the split:
 * if `iad` has three times the slots of `fra`, about three of four machines come from `iad`.
 *
 * A "demoted" machine is one that is not used only because its worker is not confirmed to be running.
 */
import { hash32 } from "@patina/base";
import type { Endpoint } from "@patina/endpoints";
import type { ListedRegion, Question } from "./caller-question.js";

/** Stepping by the golden ratio spreads any number of picks evenly over the capacity slots. */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;

/**
 * Picks the nearest machines. Demoted machines count towards the limit and are then removed, so that no farther region
 * takes their place.
 */
export function pickNearest(regions: readonly ListedRegion[], nearest: NonNullable<Question["nearest"]>): Endpoint[] {
  const demoted = new Set(regions.flatMap((it) => (it.used.length > 0 ? it.demoted : [])));
  if (demoted.size === 0) return pickAcrossRegions(regions, nearest);
  const placed = regions.map((it) => (it.used.length > 0 ? { ...it, used: [...it.used, ...it.demoted] } : it));
  return pickAcrossRegions(placed, nearest).filter((it) => !demoted.has(it));
}

/**
 * A caller that asks for the nearest machines uses all of them, so a short list is not filled up from a lost region.
 * Regions are picked in proportion to their capacity slots, and each agent starts at a different slot.
 */
function pickAcrossRegions(
  regions: readonly ListedRegion[],
  { seed, count }: NonNullable<Question["nearest"]>,
): Endpoint[] {
  const used = regions.flatMap((it) => it.used.slice(0, count));
  const withSlots = regions.filter(({ seats }) => seats > 0);
  if (withSlots.length < 2) return used.slice(0, count);
  // All slots of one region share an iterator, so each pick takes that region's next machine.
  const slots = withSlots.flatMap((it) => Array<ArrayIterator<Endpoint>>(it.seats).fill(it.used.values()));
  // Positions are fractions of the row of slots. From 0.1, the picks land at 0.1, 0.72, 0.34, 0.95 and so on.
  const startPosition = (hash32(seed) >>> 0) / 2 ** 32;
  const drawn = slots.flatMap((_, pick) => {
    const position = (startPosition + pick * GOLDEN_STEP) % 1;
    const nextMachine = slots[Math.floor(position * slots.length)]?.next();
    return nextMachine?.done === false ? [nextMachine.value] : [];
  });
  // If the picks gave too few machines, the others follow in the order of their regions.
  return [...new Set([...drawn, ...used])].slice(0, count);
}
