/** The template of a cached response finds the ages in every placement that a router builds from its cache. */
import { defaultRouterConfig, Fib, mergeRegions, planResolve, type RegionAnswer } from "@patina/placement";
import { expect, test } from "vitest";
import { PlacementJsonTemplate } from "./aged-text.ts";

const NOW = { wallMs: 1000, monotonicMs: 1000 };

test.each([{}, { leftOut: 5 }, { shortened: true }] as const)("fills in the age of a region with %o", (details) => {
  const region = "iad";
  const fib = new Fib();
  fib.set("web", [{ region, class: "serving", generation: 1, highWater: 1n }]);
  const regions = new Map([[region, { region, generation: 1, heartbeatMs: NOW.wallMs, apps: 1, apis: ["iad-1"] }]]);
  const plan = planResolve({ fib, regions, complete: true }, "web", { maxAgeMs: 5000 }, NOW, defaultRouterConfig);
  const aged = (ageMs: number) => {
    const answer: RegionAnswer = { region, outcome: "here", generation: 1, machines: [{ id: "m" }], ageMs, ...details };
    return mergeRegions(plan, [answer], NOW);
  };
  expect(new PlacementJsonTemplate(aged(7)).renderWithAges([250]).json).toBe(JSON.stringify(aged(250)));
});
