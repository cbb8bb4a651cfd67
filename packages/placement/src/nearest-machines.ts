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

type Nearest = NonNullable<Question["nearest"]>;

/** Stepping by the golden ratio spreads any number of picks evenly over the capacity slots. */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;

/**
 * Picks up to `count` machines. A "demoted" machine is unusable only because its worker is not confirmed to be running.
 * That doubt must not send traffic to a farther region while the machine's own region has usable machines.
 *
 * Suppose that `count` is 3, and iad has two usable machines and a demoted one. The demoted machine holds the third
 * place, so that fra cannot fill it, and is removed afterwards. The client gets just the two machines in iad.
 */
export function pickNearest(regions: readonly ListedRegion[], nearest: Nearest): Endpoint[] {
  const demoted = new Set(regions.flatMap((it) => (it.used.length > 0 ? it.demoted : [])));
  if (demoted.size === 0) return pickAcrossRegions(regions, nearest);
  const padded = regions.map((it) => (it.used.length > 0 ? { ...it, used: [...it.used, ...it.demoted] } : it));
  return pickAcrossRegions(padded, nearest).filter((it) => !demoted.has(it));
}

/** Only usable machines are picked, even if they are too few, because the client sends traffic to every one. */
function pickAcrossRegions(regions: readonly ListedRegion[], { seed, count }: Nearest): Endpoint[] {
  const nearestFirst = regions.flatMap((it) => it.used.slice(0, count));
  const withSlots = regions.filter(({ seats }) => seats > 0);
  if (withSlots.length < 2) return nearestFirst.slice(0, count);
  // If the draw gives too few machines, the nearest of the others follow.
  return [...new Set([...drawInProportion(withSlots, seed), ...nearestFirst])].slice(0, count);
}

/**
 * Lays all regions' slots out in a row, and hops over it. Each hop takes the next machine of the region on whose slot
 * it lands. `seed` differs between agents, so each starts at a different slot.
 */
function drawInProportion(regions: readonly ListedRegion[], seed: Nearest["seed"]): Endpoint[] {
  const slots = regions.flatMap(({ used, seats }) => {
    const region = { machines: used, takenCount: 0 };
    return Array<typeof region>(seats).fill(region);
  });
  // Positions run from 0 to 1. With the slots [iad, iad, iad, fra] and a start at 0.1, the hops land at 0.1 (iad),
  // 0.72 (iad), 0.34 (iad) and 0.95 (fra).
  const startPosition = (hash32(seed) >>> 0) / 2 ** 32;
  const drawn: Endpoint[] = [];
  for (let hop = 0; hop < slots.length; hop++) {
    const position = (startPosition + hop * GOLDEN_STEP) % 1;
    const region = slots[Math.floor(position * slots.length)];
    const machine = region?.machines[region.takenCount++];
    if (machine !== undefined) drawn.push(machine);
  }
  return drawn;
}
