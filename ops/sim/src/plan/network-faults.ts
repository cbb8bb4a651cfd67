/** Faults of the network: cut paths, held-up packets, slow readers and broken streams. */
import type { Rng } from "@patina/base";
import type { Direction, TimedFault } from "./fault.ts";
import { at, drawFaults, type FaultContext } from "./fault-context.ts";

export function networkFaults(context: FaultContext): TimedFault[] {
  const { rng, nodes, endMs } = context;
  return [
    ...drawFaults(context, "partition", 2, (_node, atMs) => [
      at(atMs, { kind: "partition", cut: cutOf(rng, nodes) }),
      at(Math.min(endMs, atMs + rng.between(300, 5000)), { kind: "heal" }),
    ]),
    ...drawFaults(context, "long-partition", 1, () => [
      // Lasts to the end, so that the sides evict each other.
      at(context.startMs + 200, { kind: "partition", cut: cutOf(rng, nodes) }),
    ]),
    ...drawFaults(context, "clog", 3, (node, atMs) => [at(atMs, { kind: "clog", node, forMs: rng.between(50, 3000) })]),
    ...drawFaults(context, "stream-reset", 6, (node, atMs) => [at(atMs, { kind: "reset-streams", node })]),
    ...drawFaults(context, "slow-reader", 1, (node, atMs) => [
      at(atMs, { kind: "read-slowly", node, bytesPerMs: 0.02 * 100 ** rng.float() }),
      at(endMs, { kind: "read-slowly", node, bytesPerMs: 0 }),
    ]),
  ];
}

/**
 * Draws a cut: two halves, one isolated node, two halves with a bridge, or any directions. Some cuts work in one direction
 * only.
 */
function cutOf(rng: Rng, nodes: number): Direction[] {
  const shape = rng.pick(["halves", "alone", "bridge", "any"] as const);
  const isOneWay = rng.chance(0.3);
  const one = rng.below(nodes);
  const left = new Set(Array.from({ length: nodes }, (_, i) => i).filter(() => rng.chance(0.5)));
  const isCut = (a: number, b: number): boolean => {
    if (shape === "any") return rng.chance(0.3);
    if (shape === "alone") return isOneWay ? a === one : a === one || b === one;
    if (shape === "bridge" && (a === one || b === one)) return false;
    return left.has(a) !== left.has(b) && (!isOneWay || left.has(a));
  };
  const all = Array.from({ length: nodes * nodes }, (_, i): Direction => [Math.floor(i / nodes), i % nodes]);
  return all.filter(([a, b]) => a !== b && isCut(a, b));
}
