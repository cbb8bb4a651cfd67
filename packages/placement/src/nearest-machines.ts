/**
 * Shortens an endpoint list for a client that wants only the nearest `count` machines. The regions arrive in order of
 * preference. Each has its usable machines (`used`), and its share of the traffic as a number of slots (`seats`).
 *
 * Usually one region has all the slots, and the list is simply cut off. Otherwise the short list mirrors the split: if
 * `iad` has three times the slots of `fra`, about three of four machines come from `iad`.
 */
import { hash32 } from "@patina/base";
import type { Endpoint } from "@patina/endpoints";
import type { ListedRegion, EndpointSelection } from "./caller-question.js";

type Nearest = NonNullable<EndpointSelection["nearest"]>;

/** Stepping by the golden ratio spreads any number of picks evenly over the capacity slots. */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;

/**
 * Picks up to `count` machines. A "demoted" machine is unusable only because its worker's latest changes may not have
 * arrived. That doubt must not send traffic to a farther region while the machine's own region has usable machines.
 *
 * Suppose that `count` is 3, and iad has two usable machines and a demoted machine. The demoted machine is picked
 * third, so that no machine in fra is picked, and is then removed. The client gets just iad's two usable machines.
 */
export function pickNearest(regions: readonly ListedRegion[], nearest: Nearest): Endpoint[] {
  const demoted = new Set(regions.flatMap((it) => (it.used.length > 0 ? it.demoted : [])));
  if (demoted.size === 0) return pickAcrossRegions(regions, nearest);
  const padded = regions.map((it) => (it.used.length > 0 ? { ...it, used: [...it.used, ...it.demoted] } : it));
  return pickAcrossRegions(padded, nearest).filter((it) => !demoted.has(it));
}

/**
 * Picks only from `used`, even if that gives too few, because the client sends traffic to every listed machine. Any
 * demoted machines that `pickNearest` has added to `used` are only placeholders, and never reach the client.
 */
function pickAcrossRegions(regions: readonly ListedRegion[], { seed, count }: Nearest): Endpoint[] {
  const nearestFirst = regions.flatMap((it) => it.used.slice(0, count));
  const withSlots = regions.filter(({ seats }) => seats > 0);
  if (withSlots.length < 2) return nearestFirst.slice(0, count);
  // If the draw gives too few machines, the nearest of the others follow.
  return [...new Set([...drawInProportion(withSlots, seed), ...nearestFirst])].slice(0, count);
}

/**
 * Draws machines in proportion to their regions' slots. All slots are laid out in a row. Each hop lands on a slot, and
 * takes the next machine of that slot's region. `seed` differs between agents, so agents start at different slots.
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
