/** Faults that concern a node's data: strangers, other protocols, invalid changes and schema changes. */
import { at, drawFaults, type FaultContext } from "./fault-context.ts";
import type { StrangerKind, TimedFault } from "./fault.ts";

const STRANGERS: readonly StrangerKind[] = [
  "other-protocol",
  "other-generation",
  "other-cluster",
  "noise",
  "no-greeting",
];

export function dataFaults(context: FaultContext): TimedFault[] {
  const { rng, endMs } = context;
  return [
    ...drawFaults(context, "stranger", 5, (node, atMs) => [
      at(atMs, { kind: "stranger", node, says: rng.pick(STRANGERS) ?? "noise" }),
    ]),
    ...drawFaults(context, "other-protocol", 1, (node, atMs) => [
      at(atMs, { kind: "speak-other-protocol", node, isOn: true }),
      at(atMs, { kind: "reset-streams", node }),
      at(Math.min(endMs, atMs + rng.between(500, 3000)), { kind: "speak-other-protocol", node, isOn: false }),
    ]),
    ...drawFaults(context, "poison", 1, (node, atMs) => [at(atMs, { kind: "poison", node })]),
    ...drawFaults(context, "schema-change", 2, (node, atMs) => [at(atMs, { kind: "change-schema", node })]),
  ];
}
