/** What all functions that draw faults need: the cluster, the enabled classes and the time span. */
import type { Rng } from "@patina/base";
import type { Fault, TimedFault } from "./fault.ts";
import { type FaultClass, isOn } from "./fault-classes.ts";

export interface FaultContext {
  readonly rng: Rng;
  readonly nodes: number;
  readonly classes: readonly FaultClass[];
  readonly startMs: number;
  readonly endMs: number;
}

/**
 * Draws up to `times` occasions, each with a node and a time, and makes their faults if the class is enabled. The same numbers
 * are drawn for a disabled class, so that it does not change the other faults.
 */
export function drawFaults(
  { rng, nodes, classes, startMs, endMs }: FaultContext,
  name: FaultClass,
  times: number,
  make: (node: number, atMs: number) => readonly TimedFault[],
): TimedFault[] {
  const count = 1 + rng.below(times);
  const drawn = Array.from({ length: count }, () => [rng.below(nodes), rng.between(startMs, endMs - 200)] as const);
  return isOn(classes, name) ? drawn.flatMap(([node, atMs]) => make(node, atMs)) : [];
}

export function at(atMs: number, fault: Fault): TimedFault {
  return { atMs, fault };
}
