/** Faults of wall clocks: offsets, drifts, steps and standstills. Monotonic clocks are always right. */
import type { TimedFault } from "./fault.ts";
import { at, drawFaults, type FaultContext } from "./fault-context.ts";
import { isOn } from "./fault-classes.ts";

const HOUR_MS = 3_600_000;

export function clockFaults(context: FaultContext): TimedFault[] {
  const { rng } = context;
  return [
    ...drawFaults(context, "clock-step", 2, (node, atMs) => [
      at(atMs, {
        kind: "step-clock",
        node,
        byMs: rng.chance(0.5) ? rng.between(-HOUR_MS, HOUR_MS) : rng.between(-3000, 3000),
      }),
    ]),
    ...drawFaults(context, "clock-freeze", 2, (node, atMs) => [
      at(atMs, { kind: "freeze-clock", node, forMs: rng.between(200, 5000) }),
    ]),
  ];
}

export function driftsOf({ rng, nodes, classes }: FaultContext): { clockOffsetsMs: number[]; clockDrifts: number[] } {
  const offsetMs = rng.chance(0.5) ? 300 : 6000;
  const draw = (isWanted: boolean, low: number, high: number): number[] =>
    Array.from({ length: nodes }, () => rng.between(low, high)).map((it) => (isWanted ? it : 0));
  return {
    clockOffsetsMs: draw(isOn(classes, "clock-offset"), -offsetMs, offsetMs),
    clockDrifts: draw(isOn(classes, "clock-drift"), -0.5, 9),
  };
}
