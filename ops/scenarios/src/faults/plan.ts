/** Draws the faults of a run from its seed. */
import { must, Rng } from "@patina/base";
import type { Planned } from "../runner/plan.ts";

export type Kind = keyof typeof WEIGHTS;

export interface PlannedFault extends Planned<Kind> {
  /** From 1 on. `--only` and `--without` accept it as well as a kind. */
  readonly number: number;
  /** The agents in random order. A fault affects the first one, or the first few. */
  readonly agents: readonly number[];
  /** A random number from 0 to 1, for whatever else the fault needs. */
  readonly amount: number;
}

/** Rarer kinds affect all agents, and would leave no time for others. */
const WEIGHTS = {
  kill: 4,
  pause: 3,
  "empty-disk": 2,
  "old-disk": 3,
  partition: 2,
  isolate: 2,
  "one-way-cut": 2,
  loss: 2,
  clock: 2,
  "full-disk": 2,
  "kill-all": 1,
  "rolling-restart": 1,
  "kill-router": 1,
  "cut-global": 1,
};

export const KINDS = Object.keys(WEIGHTS) as Kind[];

const EVERY_MS = { from: 1500, to: 6000 };
const LASTS_MS = { from: 1000, to: 20_000 };

export function planFaults(seed: number, agents: number, durationMs: number): PlannedFault[] {
  const rng = new Rng(seed);
  const kinds = KINDS.flatMap((kind) => Array.from({ length: WEIGHTS[kind] }, () => kind));
  const faults: PlannedFault[] = [];
  for (let atMs = rng.between(0, EVERY_MS.from); atMs < durationMs; atMs += rng.between(EVERY_MS.from, EVERY_MS.to)) {
    faults.push({
      number: faults.length + 1,
      kind: must(rng.pick(kinds), "a kind of fault"),
      afterMs: atMs,
      lastsMs: Math.min(rng.between(LASTS_MS.from, LASTS_MS.to), durationMs - atMs),
      agents: rng.shuffle(Array.from({ length: agents }, (_, n) => n)),
      amount: rng.float(),
    });
  }
  return faults;
}
