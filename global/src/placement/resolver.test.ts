/** The resolver with regions that sometimes answer with an error. */
import { AppError } from "@patina/base";
import { Fib, type GivenAnswer, NOTHING_OFF, type RegionState, testRouterConfig } from "@patina/router";
import { RouterMetrics } from "@patina/telemetry";
import { Registry } from "prom-client";
import { expect, test } from "vitest";
import { Resolver } from "./resolver.js";

test("a region that lacks an awaited write is still asked by all other callers", async () => {
  const fib = new Fib();
  const regions = new Map<string, RegionState>();
  for (const region of ["fra", "iad"])
    regions.set(region, { region, generation: 1, heartbeatMs: 1e12, apps: 1, apis: [`http://${region}`] });
  fib.set(
    "web",
    ["fra", "iad"].map((region) => ({ region, class: "serving", generation: 1, highWater: 1n }) as const),
  );
  const resolver = new Resolver({
    view: () => ({ fib, regions, complete: true }),
    switches: () => NOTHING_OFF,
    onDoubt: () => undefined,
    metrics: new RouterMetrics(new Registry(), { apps: () => 0, quarantined: () => 0, watchers: () => 0 }),
    config: testRouterConfig,
    now: () => ({ monotonicMs: 0, wallMs: 1e12 }),
    ask: async ({ wait }, region): Promise<GivenAnswer> => {
      if (wait !== undefined && region === "iad") throw new AppError("not-ready", "it has not arrived here yet");
      return { region, outcome: "here", generation: 1, ageMs: 0, machines: [{ id: region }] };
    },
  });
  const wait = { origin: "0".repeat(48), version: 1 };
  for (let i = 0; i < 10; i++) await resolver.resolve("web", { wait });
  const { regions: placed } = await resolver.resolve("web", {});
  expect(new Map(placed.map(({ region, source }) => [region, source]))).toEqual(
    new Map([
      ["fra", "region"],
      ["iad", "region"],
    ]),
  );
});
