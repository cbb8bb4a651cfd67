/** A few fleets that run with every change. They must catch the bugs that `npm run mutants` plants in the tiers. */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { shrinkPlan } from "../../shrink/shrink.js";
import { parseTierPlan } from "../plan/tier-plan-text.js";
import { runTierSeed } from "./run-tier-seed.js";

const SEEDS = Array.from({ length: sized(10, 60) }, (_, n) => n + 1);

test.each(SEEDS)("seed %i passes", { timeout: 60_000 }, (seed) => {
  expect(runTierSeed(seed).problems).toEqual([]);
});

test("the same seed gives the same trace", { timeout: 60_000 }, () => {
  for (const seed of [1, 7, 42]) expect(runTierSeed(seed).traceHash).toBe(runTierSeed(seed).traceHash);
  expect(runTierSeed(1).traceHash).not.toBe(runTierSeed(2).traceHash);
});

test("a plan can be saved as text, and reduced to the faults that it needs", { timeout: 60_000 }, () => {
  const { plan } = runTierSeed(1);
  const hasFlap = (smaller: typeof plan): boolean => smaller.faults.some(({ fault }) => fault.kind === "flap");
  const wanted = {
    ...plan,
    faults: [...plan.faults, { atMs: 9000, fault: { kind: "flap", region: 0, times: 2 } as const }],
  };
  const shrunk = shrinkPlan(wanted, hasFlap, { simpler: [], runsMax: 100 });
  expect(shrunk.plan.faults).toHaveLength(1);
  const again = parseTierPlan(JSON.stringify(shrunk.plan));
  expect(runTierSeed(1, again).problems).toEqual([]);
});
