/**
 * Shortens an endpoint list for a client that wants only the nearest `count` machines. `callerList` passes the regions
 * in order of preference, each with its usable machines (`used`) and its share of the traffic, in capacity slots
 * (`seats`).
 *
 * Usually one region has all the slots, and the first machines are taken. Otherwise the short list mirrors the split:
 * if `iad` has three times the slots of `fra`, about three of four machines come from `iad`.
 */
import { hash32 } from "@patina/base";
import type { Endpoint } from "@patina/endpoints";
import type { ListedRegion, Question } from "./caller-question.js";

/** Stepping by the golden ratio spreads any number of picks evenly over the capacity slots. */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;

/**
 * Picks the nearest machines. A machine is "demoted" if it is unused only because its worker is not confirmed to be
 * running. That must not send traffic to a farther region, so in a region that still has usable machines, demoted ones
 * are picked too, and then removed. With a `count` of 3, two usable machines and a demoted one give a list of two.
 */
export function pickNearest(regions: readonly ListedRegion[], nearest: NonNullable<Question["nearest"]>): Endpoint[] {
  const demoted = new Set(regions.flatMap((it) => (it.used.length > 0 ? it.demoted : [])));
  if (demoted.size === 0) return pickAcrossRegions(regions, nearest);
  const padded = regions.map((it) => (it.used.length > 0 ? { ...it, used: [...it.used, ...it.demoted] } : it));
  return pickAcrossRegions(padded, nearest).filter((it) => !demoted.has(it));
}

/**
 * Lays all regions' slots out in a row, and hops over it. Each hop picks a machine of the region on whose slot it
 * lands. `seed` differs between agents, so each starts at a different slot. Only usable machines are picked, even if
 * they are too few, because such a client sends traffic to every machine that it gets.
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
