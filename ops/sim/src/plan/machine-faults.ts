/** Faults of machines: power losses, restarts, stalls, full disks, restored disks and copied machines. */
import type { TimedFault } from "./fault.ts";
import { at, drawFaults, type FaultContext } from "./fault-context.ts";
import { AFTER_QUIET, isOn } from "./fault-classes.ts";

export function machineFaults(context: FaultContext): TimedFault[] {
  const { rng, endMs } = context;
  const back = (atMs: number, maxMs: number): number => Math.min(endMs, atMs + rng.between(50, maxMs));
  return [
    ...drawFaults(context, "crash", 4, (node, atMs) => [
      at(atMs, { kind: "crash", node }),
      at(back(atMs, 4000), { kind: "restart", node }),
    ]),
    ...drawFaults(context, "leave", 2, (node, atMs) => [
      at(atMs, { kind: "leave", node }),
      at(back(atMs, 3000), { kind: "restart", node }),
    ]),
    ...drawFaults(context, "old-disk", 2, (node, atMs) => [
      at(rng.between(context.startMs, atMs), { kind: "copy-disk", node }),
      at(atMs, { kind: "restore-disk", node }),
      at(back(atMs, 2000), { kind: "restart", node }),
    ]),
    ...drawFaults(context, "twin", 1, (node, atMs) => [
      at(atMs, { kind: "twin", node }),
      at(back(atMs, 4000), { kind: "end-twin", node }),
    ]),
    ...drawFaults(context, "full-disk", 1, (node, atMs) => [
      at(atMs, { kind: "fill-disk", node }),
      at(back(atMs, 3000), { kind: "restart", node }),
    ]),
    ...drawFaults(context, "stall", 4, (node, atMs) => [at(atMs, stall(context, node, 10, 1500))]),
    ...drawFaults(context, "long-stall", 1, (node, atMs) => [at(atMs, stall(context, node, 2000, 60_000))]),
    ...massRestart(context),
    ...rollingRestart(context),
  ];
}

/** Nodes lose their disks, and start from checkpoints of any age. */
export function lostDisks(context: FaultContext): TimedFault[] {
  const { rng, nodes, startMs, endMs } = context;
  return drawFaults(context, "lost-disk", 3, (node, atMs) => {
    const from = (node + 1 + rng.below(nodes - 1)) % nodes;
    return [
      at(rng.between(startMs, atMs), { kind: "copy-disk", node: from }),
      at(atMs, { kind: "lose-disk", node, from }),
      at(Math.min(endMs, atMs + rng.between(50, 2000)), { kind: "restart", node }),
    ];
  });
}

/** Long enough for two rounds of anti-entropy by every member, after which older deletions are forgotten. */
const QUIET_MS = 8000;

/**
 * Everything heals, and no client writes for a while. Then a node loses its disk or gets an earlier copy back. Sometimes
 * another node restarts just before, and has lost what it had in memory.
 */
export function afterQuiet(context: FaultContext): TimedFault[] {
  const { rng, nodes, classes, startMs, endMs } = context;
  if (!isOn(classes, AFTER_QUIET)) return [];
  const victim = rng.below(nodes);
  const other = (victim + 1 + rng.below(nodes - 1)) % nodes;
  const laterMs = endMs + QUIET_MS;
  return [
    at(rng.between(startMs, endMs), { kind: "copy-disk", node: victim }),
    at(endMs, { kind: "heal" }),
    ...Array.from({ length: nodes }, (_, node) => at(endMs, { kind: "restart", node })),
    ...(rng.chance(0.5) ? [at(laterMs, { kind: "crash", node: other })] : []),
    at(laterMs + 1, { kind: rng.chance(0.5) ? "restore-disk" : "empty-disk", node: victim }),
    ...[victim, other].map((node) => at(laterMs + rng.between(50, 1500), { kind: "restart", node })),
    at(laterMs + 2000, { kind: "heal" }),
  ];
}

function stall({ rng }: FaultContext, node: number, minMs: number, maxMs: number): TimedFault["fault"] {
  const scope = rng.chance(0.3) ? "main" : "process";
  return { kind: "stall", node, forMs: minMs * (maxMs / minMs) ** rng.float(), scope };
}

/** All machines lose power and return at about the same time. */
function massRestart({ rng, nodes, classes, startMs, endMs }: FaultContext): TimedFault[] {
  const atMs = rng.between(startMs, endMs - 500);
  if (!isOn(classes, "mass-restart")) return [];
  return Array.from({ length: nodes }, (_, node) => [
    at(atMs + rng.between(0, 20), { kind: "crash", node }),
    at(atMs + rng.between(50, 400), { kind: "restart", node }),
  ]).flat();
}

/** The nodes restart one after the other, as in an upgrade. */
function rollingRestart({ rng, nodes, classes, startMs, endMs }: FaultContext): TimedFault[] {
  if (!isOn(classes, "rolling-restart")) return [];
  const everyMs = (endMs - startMs) / (nodes + 1);
  return Array.from({ length: nodes }, (_, node) => [
    at(startMs + node * everyMs, { kind: rng.chance(0.5) ? "leave" : "crash", node }),
    at(startMs + (node + rng.between(0.1, 1.2)) * everyMs, { kind: "restart", node }),
  ]).flat();
}
