/** An unconfirmed worker's machines yield to confirmed ones of the same region, and nothing else changes. */
import { countByHealth, defaultEndpointRules, listMachines, type MachineRow } from "@patina/endpoints";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type CallerList, callerList } from "./caller-list.ts";
import type { EndpointSelection } from "./caller-question.ts";
import type { PlacedRegion } from "./placement.ts";

const NAMES = ["iad", "fra", "syd"];
const places = new Map(NAMES.map((name, at) => [name, { lat: 0, lon: 10 * at }]));
const [LATE, WELL, DOWN] = [{ worker: "late" }, { worker: "well" }, { worker: "down" }];

function region(name: string, rows: readonly MachineRow[], more: Partial<PlacedRegion> = {}): PlacedRegion {
  const instances = rows.map((row, n) => ({ id: `${name}${n}`, address: `${name}:${n + 1}`, ...row }));
  const said = { hosts: { worker: { down: "dead" } }, out: { unconfirmed: { late: "late" } } } as const;
  return { region: name, grade: "live", ageMs: 0, source: "region", instances, ...said, ...more };
}

function listOf(regions: readonly PlacedRegion[], question: EndpointSelection, spills = false): CallerList {
  const placement = { app: "db", result: "found", complete: true, regions, missing: [] } as const;
  return callerList(
    { placement },
    { near: "iad", ...question },
    { rules: { ...defaultEndpointRules, spills }, places },
  );
}

test.each<[string, MachineRow[], EndpointSelection, string]>([
  ["yields to a confirmed machine of its region", [LATE, WELL], {}, "iad1 fra0"],
  ["keeps its traffic if it is the only one there", [LATE], {}, "iad0 fra0"],
  ["yields to half of the weight", [{ ...LATE, weight: 2 }, WELL, WELL], {}, "iad1 iad2 fra0"],
  ["does not yield to less than half", [{ ...LATE, weight: 3 }, WELL, WELL], {}, "iad0 iad1 iad2 fra0"],
  ["does not leave one machine with the load of four", [LATE, LATE, LATE, WELL], {}, "iad0 iad1 iad2 iad3 fra0"],
  ["does not yield to a canary", [{ ...LATE, weight: 19 }, WELL], {}, "iad0 iad1 fra0"],
  ["does not yield to a machine without a port", [LATE, { ...WELL, address: "iad" }], {}, "iad0 iad1 fra0"],
  [
    "does not yield to another kind of address",
    [
      { ...LATE, address: "10.0.0.1:80" },
      { ...WELL, address: "[::1]:80" },
    ],
    {},
    "iad0 iad1 fra0",
  ],
  ["does not yield to a silent worker", [LATE, DOWN], {}, "iad0 fra0"],
  ["does not yield to a stopped machine", [LATE, { ...WELL, state: "stopped" }], {}, "iad0 fra0"],
  ["keeps a tag that no confirmed machine has", [{ ...LATE, tags: "primary" }, WELL], { tags: ["primary"] }, "iad0"],
  [
    "loses a tag to its successor",
    [LATE, WELL].map((it) => ({ ...it, tags: "Primary" })),
    { tags: ["primary"] },
    "iad1",
  ],
  ["is not replaced by a far machine among the nearest", [LATE, WELL], { nearest: { count: 2, seed: "" } }, "iad1"],
])("an unconfirmed machine %s", (_, rows, question, ids) => {
  const { endpoints = [] } = listOf([region("iad", rows), region("fra", [WELL])], question);
  expect(endpoints.map(({ id }) => id).join(" ")).toBe(ids);
  expect(endpoints.filter(({ health }) => health !== "passing")).toEqual([]);
});

test("a demoted machine keeps its region's seat, but is not reported as passing", () => {
  expect(listOf([region("iad", [LATE, WELL])], {}).regions).toMatchObject([{ passing: 1, counted: 2, seats: 2 }]);
});

const SUSPECT = { worker: "suspect" };
const withSuspect = { out: { unconfirmed: { late: "late" }, suspected: ["suspect"] } };

test.each<[string, MachineRow[], EndpointSelection, string]>([
  ["yields to half of the weight", [SUSPECT, WELL], {}, "iad1 fra0"],
  ["keeps its traffic if it is the only one there", [SUSPECT], {}, "iad0 fra0"],
  ["does not yield to less than half", [SUSPECT, SUSPECT, WELL], {}, "iad0 iad1 iad2 fra0"],
  ["keeps a tag that no confirmed machine has", [{ ...SUSPECT, tags: "primary" }, WELL], { tags: ["primary"] }, "iad0"],
  ["stays, rather than bring a late machine back", [SUSPECT, LATE, WELL], {}, "iad0 iad2 fra0"],
  ["yields beside a late machine if half is left", [SUSPECT, LATE, WELL, WELL], {}, "iad2 iad3 fra0"],
])("a suspected machine %s", (_, rows, question, ids) => {
  const { endpoints = [] } = listOf([region("iad", rows, withSuspect), region("fra", [WELL])], question);
  expect(endpoints.map(({ id }) => id).join(" ")).toBe(ids);
});

test.each([
  ["b,a", "critical"],
  ["a", "passing"],
  ["a,b,c", "passing"],
])("for a client that selects by tag itself, a suspect tagged a,b beside %s is %s", (tags, health) => {
  const iad = region(
    "iad",
    [
      { ...SUSPECT, tags: "a,b" },
      { ...WELL, tags },
    ],
    withSuspect,
  );
  const machines = listMachines([iad], defaultEndpointRules, undefined, "own-tags");
  expect([machines[0]?.health, countByHealth(machines)]).toEqual([health, { passing: 2, failing: 0, silent: 0 }]);
});

test.each<[string, MachineRow[], EndpointSelection, string]>([
  ["yields to a healthy machine of its region, without a spill", [WELL, DOWN, DOWN, DOWN, DOWN, DOWN], {}, "iad0"],
  ["keeps its region's traffic if it is the only one there", [DOWN], {}, "iad0"],
  ["loses its tag beside a healthy machine", [WELL, { ...DOWN, tags: "primary" }], { tags: ["primary"] }, ""],
])("a machine that only this agent fails to reach %s", (_, rows, question, ids) => {
  const fra = region("fra", Array<MachineRow>(6).fill(WELL));
  const { regions } = listOf([region("iad", rows, { out: { unreached: ["down"] } }), fra], question, true);
  const withTraffic = regions.filter(({ share }) => share > 0);
  expect(withTraffic.flatMap(({ used }) => used.map(({ id }) => id)).join(" ")).toBe(ids);
});

test("demotion changes no region's share, empties no region's list, and adds no machine", async () => {
  const row = fc.record({
    worker: fc.constantFrom("late", "suspect", "well", "down"),
    state: fc.constantFrom("started", "started", "stopped"),
    tags: fc.constantFrom("", "primary"),
  });
  const standing = fc.constantFrom<Partial<PlacedRegion>>(
    {},
    {},
    { contact: "lost" },
    { contact: "returning" },
    { contact: "returning", minority: true },
  );
  const fleet = fc.array(fc.tuple(fc.array(row, { maxLength: 8 }), standing), { minLength: 3, maxLength: 3 });
  const asked = fc.constantFrom<EndpointSelection>(
    {},
    { tags: ["primary"] },
    { regions: "first" },
    { regions: ["fra"] },
    { nearest: { count: 1, seed: "a" } },
    { nearest: { count: 4, seed: "b" } },
  );
  const regionsIn = ({ endpoints = [] }: CallerList): Set<string> => new Set(endpoints.map((it) => it.region));
  const sharesIn = ({ regions }: CallerList) => regions.map(({ region, share, reason }) => [region, share, reason]);
  const property = fc.property(fleet, asked, fc.boolean(), (drawn, question, spills) => {
    const regions = drawn.map(([rows, more], at) => region(NAMES[at] ?? "", rows, { ...withSuspect, ...more }));
    const plain = regions.map((it) => ({ ...it, out: {} }));
    const [before, after] = [listOf(plain, question, spills), listOf(regions, question, spills)];
    expect([sharesIn(after), regionsIn(after), after.result]).toEqual([
      sharesIn(before),
      regionsIn(before),
      before.result,
    ]);
    expect(after.endpoints?.length ?? 0).toBeLessThanOrEqual(before.endpoints?.length ?? 0);
  });
  await fc.assert(property, { numRuns: 2000 });
});
