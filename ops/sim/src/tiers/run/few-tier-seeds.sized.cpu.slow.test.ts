/** A few fleets that run with every change. They must catch the bugs that `npm run mutants` plants in the tiers. */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { shrinkPlan } from "../../shrink/shrink.ts";
import { parseTierPlan } from "../plan/tier-plan-text.ts";
import { tierPlanOf } from "../plan/tier-plan.ts";
import { runTierSeed } from "./run-tier-seed.ts";

/** In seed 290 a router withheld a change without counting its age. */
const SEEDS = [...Array.from({ length: sized(10, 60) }, (_, n) => n + 1), 290];

test.each(SEEDS)("seed %i passes", (seed) => {
  expect(runTierSeed(seed).problems).toEqual([]);
});

// In this fleet, the third region publishes to the first global agent. So it is the majority whose index lacks the app.
test.each([
  { kind: "router-stale", global: 0, from: 1, to: 2, stops: false, forMs: 8000 },
  { kind: "worker-stale", region: 0, how: "disk", forMs: 15_000 },
  { kind: "worker-stale", region: 0, how: "cut", forMs: 15_000 },
] as const)("a stale agent turns to a current one: %o", (fault) => {
  const plan = { ...tierPlanOf(249), faults: [{ atMs: 6000, fault }], faultsEndMs: 6000 + fault.forMs };
  expect(runTierSeed(249, plan).problems).toEqual([]);
});

test("the same seed gives the same trace", () => {
  for (const seed of [1, 7, 42]) expect(runTierSeed(seed).traceHash).toBe(runTierSeed(seed).traceHash);
  expect(runTierSeed(1).traceHash).not.toBe(runTierSeed(2).traceHash);
});

test("a plan can be saved as text, and reduced to the faults that it needs", () => {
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
