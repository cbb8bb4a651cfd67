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
 * Picks up to `count` machines. A "demoted" machine is unusable only because its worker is not confirmed to be running.
 * That doubt must not send traffic to a farther region while the machine's own region has usable machines.
 *
 * Suppose that `count` is 3, and iad has two usable machines and a demoted one. The demoted machine holds the third
 * place, so that fra cannot fill it, and is removed afterwards. The client gets just the two machines in iad.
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
  const slots = withSlots.flatMap((region) => {
    // All slots of a region share this one iterator, so no machine is picked twice.
    const remainingMachines = region.used.values();
    return Array<ArrayIterator<Endpoint>>(region.seats).fill(remainingMachines);
  });
  // Positions run from 0 to 1. With the slots [iad, iad, iad, fra] and a start at 0.1, the hops land at 0.1 (iad),
  // 0.72 (iad), 0.34 (iad) and 0.95 (fra).
  const startPosition = (hash32(seed) >>> 0) / 2 ** 32;
  const drawn: Endpoint[] = [];
  for (let hop = 0; hop < slots.length; hop++) {
    const position = (startPosition + hop * GOLDEN_STEP) % 1;
    const remainingMachines = slots[Math.floor(position * slots.length)];
    const machine = remainingMachines?.next().value;
    if (machine !== undefined) drawn.push(machine);
  }
  // If the picks gave too few machines, the others follow in the order of their regions.
  return [...new Set([...drawn, ...used])].slice(0, count);
}
