/** Complete resolutions: the plan, the regions' answers, and the merged result. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { defaultRouterConfig, testRouterConfig } from "./config.ts";
import { Fib, type PlacementClass } from "./fib.ts";
import type { RegionState } from "./grade.ts";
import { placementResponse } from "./caller-list.ts";
import { correctionsOf, mergeRegions } from "./merge.ts";
import type { Placement, RegionAnswer } from "./placement.ts";
import type { Plan, ResolveOptions, RouterView } from "./lookup-plan.ts";
import { planResolve } from "./plan.ts";

const NOW = { monotonicMs: 1_000, wallMs: 1_700_000_000_000 };
const AGES = { fresh: 1_000, stale: 60_000, expired: 3_600_000 } as const;

type Age = keyof typeof AGES;

interface World {
  readonly regions: Readonly<Record<string, Age>>;
  readonly routes?: Readonly<Record<string, PlacementClass>>;
  readonly complete?: boolean;
}

function viewOf({ regions, routes = {}, complete = true }: World): RouterView {
  const fib = new Fib();
  const rows = Object.entries(routes).map(([region, placement]) => {
    return { region, class: placement, generation: 1, highWater: 1n };
  });
  fib.set("web", rows);
  const states = Object.entries(regions).map(([region, age]): [string, RegionState] => {
    return [
      region,
      { region, generation: 1, heartbeatMs: NOW.wallMs - AGES[age], apps: 0, apis: [`http://${region}`] },
    ];
  });
  return { fib, regions: new Map(states), complete };
}

const plan = (world: World, options: ResolveOptions = {}): Plan => {
  return planResolve(viewOf(world), "web", options, NOW, defaultRouterConfig);
};
const regionsOf = (asks: readonly { readonly region: string }[]): string[] => asks.map(({ region }) => region);
const here = (region: string, generation = 1): RegionAnswer => {
  return { region, outcome: "here", generation, machines: [{ id: `${region}-1` }], ageMs: 0 };
};
const notHere = (region: string, generation = 1): RegionAnswer => ({ region, outcome: "not-here", generation });
const unreachable = (region: string): RegionAnswer => ({ region, outcome: "unreachable", reason: "timed out" });

function mergeAnswers(made: Plan, answers: readonly RegionAnswer[], now: typeof NOW, earlier?: Placement): Placement {
  return placementResponse(made, mergeRegions(made, answers, now), earlier);
}

test("an earlier placement is given again only while it is complete, and nothing has changed", () => {
  const world: World = { regions: { a: "fresh", b: "fresh" }, routes: { a: "serving", b: "serving" } };
  const [a, b] = [here("a"), here("b")];
  const earlier = mergeAnswers(plan(world), [a, b], NOW);
  expect(mergeAnswers(plan(world), [b, a], NOW, earlier)).toBe(earlier);
  const others: [Plan, RegionAnswer[]][] = [
    [plan(world), [a, { ...here("b"), machines: [] } as RegionAnswer]],
    [plan(world), [a, { ...b, out: { drained: true } } as RegionAnswer]],
    [plan(world), [a, { ...b, ageMs: 5, isBehind: true } as RegionAnswer]],
    [plan(world), [a, notHere("b")]],
    [plan(world), [a, unreachable("b")]],
    [plan({ ...world, routes: { a: "serving", b: "standby" } }), [a, b]],
    [plan({ ...world, complete: false }), [a, b]],
  ];
  for (const [later, answers] of others) {
    const placement = mergeAnswers(later, answers, NOW, earlier);
    expect(placement).not.toBe(earlier);
    expect(placement).toEqual(mergeAnswers(later, answers, NOW));
  }
});

test("an app is absent only if some region has the awaited write", () => {
  const made = plan({ regions: { a: "fresh", b: "fresh" } }, { wait: { origin: "o", version: 1 } });
  const merged = (hasWaited: boolean): Placement =>
    mergeAnswers(made, [notHere("a"), { region: "b", outcome: "not-here", generation: 1, hasWaited }], NOW);
  expect(merged(false)).toMatchObject({ result: "unknown", hasWaited: false });
  expect(merged(true)).toMatchObject({ result: "absent", hasWaited: true });
});

describe("a plan", () => {
  test("asks serving before standby regions and near before far ones, whichever heartbeat has arrived", () => {
    const world: World = {
      regions: { a: "expired", b: "stale", c: "fresh", d: "stale", e: "fresh" },
      routes: { a: "serving", b: "serving", c: "serving", d: "serving", e: "standby" },
    };
    const fresh = { ...world, regions: { a: "fresh", b: "fresh", c: "fresh", d: "fresh", e: "fresh" } } as const;
    for (const options of [{}, { near: "a" }, { near: "d" }])
      expect(regionsOf(plan(world, options).asks)).toEqual(regionsOf(plan(fresh, options).asks));
    const order = regionsOf(plan(world, { near: "a" }).asks);
    expect([order[0], order.at(-1)]).toEqual(["a", "e"]);
  });

  test("spreads apps over equal regions, always the same way for each app", () => {
    const view = viewOf({ regions: { a: "fresh", b: "fresh", c: "fresh" } });
    const routes = ["a", "b", "c"].map((region) => {
      return { region, class: "serving" as const, generation: 1, highWater: 1n };
    });
    const firsts = Array.from({ length: 60 }, (_, i) => {
      view.fib.set(`app-${i}`, routes);
      return planResolve(view, `app-${i}`, {}, NOW, defaultRouterConfig).asks[0]?.region;
    });
    for (const region of ["a", "b", "c"]) expect(firsts.filter((each) => each === region).length).toBeGreaterThan(9);
    expect(planResolve(view, "app-0", {}, NOW, defaultRouterConfig).asks[0]?.region).toBe(firsts[0]);
  });

  test("asks no region about an app that is missing from a complete, fresh map", () => {
    const made = plan({ regions: { a: "fresh", b: "fresh" } });
    expect([made.asks, made.fallback]).toEqual([[], []]);
    expect(mergeAnswers(made, [], NOW)).toMatchObject({ result: "absent", complete: true, missing: [] });
  });

  test("asks a limited number of silent regions, and names the rest", () => {
    const made = plan({ regions: { a: "stale", b: "stale", c: "stale", d: "stale", e: "fresh" } });
    expect(made.asks).toHaveLength(defaultRouterConfig.probesMax);
    expect(made.asks.every(({ reason }) => reason === "probe")).toBe(true);
    expect(made.unverified).toHaveLength(1);
    expect(regionsOf([...made.asks, ...made.unverified]).sort((a, b) => (a < b ? -1 : 1))).toEqual([
      "a",
      "b",
      "c",
      "d",
    ]);
  });

  test("also asks fresh regions without a route until the first synchronization is done", () => {
    expect(regionsOf(plan({ regions: { a: "fresh" }, complete: false }).asks)).toEqual(["a"]);
  });

  test("asks regions without a route only after the indexed ones have failed", () => {
    const made = plan({ regions: { a: "fresh", b: "stale" }, routes: { a: "serving" } });
    expect([regionsOf(made.asks), regionsOf(made.fallback)]).toEqual([["a"], ["b"]]);
  });

  test("asks the only candidate even if it is expired", () => {
    expect(regionsOf(plan({ regions: { a: "expired" }, routes: { a: "standby" } }).asks)).toEqual(["a"]);
  });
});

describe("an answer", () => {
  const both: World = { regions: { a: "fresh", b: "stale" }, routes: { a: "serving", b: "serving" } };

  test("of a region is live and has its instances", () => {
    expect(mergeAnswers(plan(both, { near: "a" }), [here("b"), here("a")], NOW)).toEqual({
      app: "web",
      result: "found",
      complete: true,
      regions: [
        { region: "a", class: "serving", grade: "live", ageMs: 0, source: "region", instances: [{ id: "a-1" }] },
        { region: "b", class: "serving", grade: "live", ageMs: 0, source: "region", instances: [{ id: "b-1" }] },
      ],
      missing: [],
      endpoints: [],
    });
  });

  test("lists endpoints of passing workers, and none if the region's machines are unknown", () => {
    const machines = ["x", "y"].map((worker) => ({ id: worker, worker, address: "10.0.0.1:80" }));
    const hosts = { worker: { x: "dead" } } as const;
    const answer: RegionAnswer = { region: "a", outcome: "here", generation: 1, machines, ageMs: 0, hosts };
    expect(mergeAnswers(plan(both), [answer, unreachable("b")], NOW).endpoints).toMatchObject([
      { id: "y", region: "a" },
    ]);
    expect(mergeAnswers(plan(both), [unreachable("a"), unreachable("b")], NOW)).not.toHaveProperty("endpoints");
  });

  test("that is missing is replaced by the index, with its age and reason, and does not affect other regions", () => {
    const later = { ...NOW, monotonicMs: NOW.monotonicMs + 500 };
    const placement = mergeAnswers(plan(both), [unreachable("a"), here("b")], later);
    expect(placement).toMatchObject({ result: "found", complete: false });
    expect(placement.regions).toMatchObject([
      { region: "b", source: "region" },
      { region: "a", source: "index", grade: "fresh", ageMs: AGES.fresh + 500, instances: [], note: "timed out" },
    ]);
    expect(placement.missing).toEqual([{ region: "a", reason: "timed out" }]);
  });

  test("that denies the app removes the region, and is reported back", () => {
    const made = plan(both);
    const answers = [notHere("a"), here("b")];
    expect(regionsOf(mergeAnswers(made, answers, NOW).regions)).toEqual(["b"]);
    expect(correctionsOf(made, answers)).toEqual([{ app: "web", region: "a", generation: 1 }]);
  });

  test("of a rolled-back generation is ignored", () => {
    const made = plan(both);
    for (const answer of [notHere("a", 0), here("a", 0)]) {
      const placement = mergeAnswers(made, [answer, here("b")], NOW);
      expect(placement.regions.map(({ source }) => source)).toEqual(["region", "index"]);
      expect(correctionsOf(made, [answer])).toEqual([]);
    }
  });

  test("that denies the app in every region makes it absent, unless a silent region was not asked", () => {
    const fresh = plan({ regions: { a: "fresh" }, routes: { a: "serving" } });
    expect(mergeAnswers(fresh, [notHere("a")], NOW)).toMatchObject({ result: "absent", complete: true });
    const doubtful = plan({ regions: { a: "fresh", b: "stale" }, routes: { a: "serving" } });
    const unasked = mergeAnswers(doubtful, [notHere("a")], NOW);
    expect(unasked).toMatchObject({ result: "unknown", missing: [{ region: "b" }] });
    expect(mergeAnswers(doubtful, [notHere("a"), notHere("b")], NOW).result).toBe("absent");
    expect(mergeAnswers(doubtful, [notHere("a"), here("b")], NOW)).toMatchObject({ result: "found", complete: true });
  });

  test("that denies the app in a region without a route needs no correction", () => {
    expect(correctionsOf(plan({ regions: { a: "stale" } }), [notHere("a")])).toEqual([]);
  });

  test("of a region that was not asked is ignored", () => {
    expect(mergeAnswers(plan({ regions: { a: "fresh" } }), [here("a")], NOW).result).toBe("absent");
  });

  test("with more instances than the limit is cut, with a note", () => {
    const made = planResolve(viewOf(both), "web", {}, NOW, testRouterConfig);
    const machines = [{ id: 1 }, { id: 2 }, { id: 3 }];
    const answer: RegionAnswer = { region: "a", outcome: "here", generation: 1, machines, ageMs: 0 };
    expect(mergeAnswers(made, [answer], NOW).regions[0]).toMatchObject({
      instances: [{ id: 1 }, { id: 2 }],
      note: "the first 2 of 3 instances",
    });
  });
});

describe("a caller", () => {
  const stale: World = { regions: { a: "stale", b: "fresh" }, routes: { a: "serving" } };

  test("that wants only live answers gets the reason instead of rows from the index", () => {
    const placement = mergeAnswers(plan(stale, { requireLive: true }), [unreachable("a")], NOW);
    expect(placement).toMatchObject({ result: "unknown", regions: [], missing: [{ region: "a" }] });
    expect(placement.missing[0]?.reason).toContain("only live answers");
  });

  test("that limits the age gets no older row and no older answer", () => {
    const made = plan(stale, { maxAgeMs: 30_000 });
    expect(mergeAnswers(made, [unreachable("a")], NOW)).toMatchObject({ result: "unknown", regions: [] });
    const old: RegionAnswer = { region: "a", outcome: "here", generation: 1, machines: [], ageMs: 30_001 };
    expect(mergeAnswers(made, [old], NOW)).toMatchObject({ result: "unknown", missing: [{ region: "a" }] });
    expect(mergeAnswers(plan(stale, { maxAgeMs: 60_000 }), [unreachable("a")], NOW).result).toBe("found");
  });

  test("that names regions is told which are unknown, and which others have the app", () => {
    const placement = mergeAnswers(plan(stale, { regions: ["b", "mars"] }), [], NOW);
    expect(placement.result).toBe("unknown");
    expect(regionsOf(placement.missing)).toEqual(["mars", "a"]);
  });

  test("gets every indexed region, although only some are asked", () => {
    const regions = { a: "fresh", b: "fresh", c: "fresh" } as const;
    const world: World = { regions, routes: { a: "serving", b: "serving", c: "serving" } };
    const made = planResolve(viewOf(world), "web", {}, NOW, testRouterConfig);
    expect(made.asks).toHaveLength(testRouterConfig.candidatesMax);
    const placement = mergeAnswers(
      made,
      made.asks.map(({ region }) => here(region)),
      NOW,
    );
    expect(placement.regions.map(({ source }) => source)).toEqual(["region", "region", "index"]);
    expect(placement.complete).toBe(false);
  });
});

const names = ["a", "b", "c", "d", "e"];
const age = fc.constantFrom<Age>("fresh", "stale", "expired");
const placementClass = fc.constantFrom<PlacementClass>("serving", "standby");
const anyWorld = fc.record({
  regions: fc.dictionary(fc.constantFrom(...names), age, { noNullPrototype: true }),
  routes: fc.dictionary(fc.constantFrom(...names), placementClass, { noNullPrototype: true }),
  complete: fc.boolean(),
});
const anyOptions = fc.record(
  {
    near: fc.constantFrom(...names),
    regions: fc.subarray([...names, "mars"]),
    maxAgeMs: fc.nat(4_000_000),
    requireLive: fc.boolean(),
  },
  { requiredKeys: [] },
);
const anyAnswers = fc.array(
  fc.tuple(fc.constantFrom(...names), fc.nat(2), fc.nat(2)).map(([region, outcome, generation]) => {
    return [here(region, generation), notHere(region, generation), unreachable(region)][outcome] ?? here(region);
  }),
  { maxLength: 8 },
);

describe("for random maps, questions and answers", () => {
  const holds = async (
    check: (world: World, made: Plan, answers: readonly RegionAnswer[], placement: Placement) => void,
  ) => {
    const property = fc.property(anyWorld, anyOptions, anyAnswers, fc.boolean(), (world, options, answers, isTiny) => {
      const config = isTiny ? { ...testRouterConfig, freshMs: 15_000, staleMs: 600_000 } : defaultRouterConfig;
      const made = planResolve(viewOf(world), "web", options, NOW, config);
      check(world, made, answers, mergeAnswers(made, answers, NOW));
    });
    await fc.assert(property, { numRuns: 2_000 });
  };

  test("an app is never absent while one of its routes is not denied", async () => {
    await holds((world, _, answers, placement) => {
      const denied = new Set(answers.filter((answer) => answer.outcome === "not-here").map(({ region }) => region));
      const standing = Object.keys(world.routes ?? {}).filter((region) => !denied.has(region));
      if (standing.length > 0) expect(placement.result).not.toBe("absent");
    });
  });

  test("an app is absent only if the map is complete and every silent region has denied it", async () => {
    await holds((world, made, answers, placement) => {
      if (placement.result !== "absent") return;
      expect(world.complete).toBe(true);
      const denied = new Set(answers.filter((answer) => answer.outcome === "not-here").map(({ region }) => region));
      for (const { region } of [...made.asks, ...made.fallback]) expect(denied).toContain(region);
      expect(placement).toMatchObject({ complete: true, missing: [] });
    });
  });

  test("every region that confirmed the app is in the result, whichever others are down", async () => {
    await holds((_, made, answers, placement) => {
      for (const { region, generation } of [...made.asks, ...made.fallback]) {
        const answer = answers.find((each) => each.region === region);
        if (answer?.outcome !== "here" || answer.generation < generation) continue;
        expect(placement.regions.filter(({ source }) => source === "region").map((each) => each.region)).toContain(
          region,
        );
      }
    });
  });

  test("no region is asked or listed twice, and the limits hold", async () => {
    await holds((_, made, __, placement) => {
      const asked = regionsOf([...made.asks, ...made.fallback]);
      expect(new Set(asked).size).toBe(asked.length);
      expect(asked.length).toBeLessThanOrEqual(defaultRouterConfig.candidatesMax + defaultRouterConfig.probesMax);
      expect(new Set(regionsOf(placement.regions)).size).toBe(placement.regions.length);
      expect(new Set(regionsOf(placement.missing)).size).toBe(placement.missing.length);
    });
  });
});

test("a region that published more apps than the map has of it is asked", () => {
  const view = viewOf({ regions: { iad: "fresh", fra: "fresh" } });
  const partly = new Map(view.regions);
  partly.set("fra", { ...(view.regions.get("fra") as RegionState), apps: 1 });
  expect(planResolve(view, "web", {}, NOW, defaultRouterConfig).asks).toEqual([]);
  const asked = planResolve({ ...view, regions: partly }, "web", {}, NOW, defaultRouterConfig).asks;
  expect(asked).toMatchObject([{ region: "fra", reason: "probe" }]);
});

test("an app is unknown while an expected region is silent, or while no region is known", () => {
  const view = viewOf({ regions: { iad: "fresh" } });
  const resultOf = (known: RouterView): string => {
    return mergeAnswers(planResolve(known, "web", {}, NOW, defaultRouterConfig), [], NOW).result;
  };
  expect(resultOf(view)).toBe("absent");
  expect(resultOf({ ...view, expected: ["iad", "fra"] })).toBe("unknown");
  expect(resultOf({ ...view, regions: new Map() })).toBe("unknown");
});
