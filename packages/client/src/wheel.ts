/**
 * Weighted selection of a machine, like a roulette wheel on which each machine has a slice. For example, the parts 1, 3
 * and 4 give slices that end at 1, 4 and 8. The position 0.25 is the point 2 of 8, and so selects the second machine.
 */
import type { Endpoint } from "./placement.js";

/** A machine with its part of the traffic, relative to the other parts. */
export interface Slice {
  readonly machine: Endpoint;
  readonly part: number;
}

/** A table for weighted selection. `ends` holds the running totals of the machines' parts. */
export interface Wheel {
  readonly machines: readonly Endpoint[];
  readonly ends: readonly number[];
}

export function wheelOf(slices: readonly Slice[]): Wheel {
  let sum = 0;
  return { machines: slices.map(({ machine }) => machine), ends: slices.map(({ part }) => (sum += part)) };
}

/** Finds the machine at a position on the wheel by binary search. `position` is at least 0, and below 1. */
export function machineAt({ machines, ends }: Wheel, position: number): Endpoint | undefined {
  const point = position * (ends.at(-1) ?? 0);
  let low = 0;
  let high = machines.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (point < (ends[middle] ?? 0)) high = middle;
    else low = middle + 1;
  }
  return machines[low];
}
