/** The rule for shares. `2/10` is a region's passing and counted machines, the nearest region first. L is lost, and U unheard. */
import { defaultEndpointRules, listMachines, type MachineRow } from "@patina/endpoints";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { PlacedRegion } from "./placement.ts";
import { type CallerList, callerList, machineShares } from "./caller-list.ts";
import type { EndpointSelection, Viewpoint } from "./caller-question.ts";
import { AS_MINORITY } from "./near.ts";

type Caller = EndpointSelection & Viewpoint;

const NAMES = ["a", "b", "c"];
const places = new Map(NAMES.map((name, at) => [name, { lat: 0, lon: 10 * at }]));
const caller: Caller = { near: "a", places, rules: { ...defaultEndpointRules, spills: true }, tags: [] };
const unspilled: Caller = { ...caller, rules: defaultEndpointRules };

function rows(region: string, kind: string, count: number, more: MachineRow = {}): MachineRow[] {
  return Array.from({ length: count }, (_, n) => {
    return {
      id: `${region}-${kind}${n}`,
      state: "started",
      address: `${region}-${kind}:${n + 1}`,
      worker: kind,
      ...more,
    };
  });
}

function placed(region: string, instances: readonly MachineRow[], more: Partial<PlacedRegion> = {}): PlacedRegion {
  const ids = (kind: string): string[] => instances.flatMap(({ id, worker }) => (worker === kind ? String(id) : []));
  const checks = Object.fromEntries([
    ...ids("failing").map((id) => [id, "check http fails"] as const),
    ...ids("maintained").map((id) => [id, "maintenance: by hand"] as const),
  ]);
  const hosts = { worker: { silent: "dead", gone: "dead", drained: "left" } } as const;
  const out = { checks, workers: { drained: "drained" }, departed: ["gone"] } as const;
  const serves = instances.some(({ state }) => state === "started");
  const facts = { class: serves ? "serving" : "standby", grade: "live", ageMs: 0, source: "region" } as const;
  return { region, ...facts, instances, hosts, out, ...more };
}

/** The machines that do not pass are of this kind. */
function fleet(text: string, kind = "failing"): PlacedRegion[] {
  return text.split(" ").map((word, at) => {
    const [, passing, counted, flag] = /(\d+)\/(\d+)(L|U|)/.exec(word) ?? [];
    const name = NAMES[at] ?? "";
    const state = ["failing", "maintained", "stopped"].includes(kind) ? "stopped" : "started";
    const instances = [
      ...rows(name, "up", Number(passing)),
      ...rows(name, kind, Number(counted) - Number(passing), { state }),
    ];
    const silence = flag === "" ? {} : ({ grade: "stale", source: "kept", ageMs: 20_000 } as const);
    return placed(name, instances, { ...silence, ...(flag === "L" && { contact: "lost" }) });
  });
}

const steered = (regions: readonly PlacedRegion[], by = caller): CallerList =>
  callerList({ placement: { app: "web", result: "found", complete: true, regions, missing: [] } }, by, by);
const withShare = ({ regions }: CallerList) => regions.filter(({ seats }) => seats > 0).flatMap(machineShares);

function percents(regions: readonly PlacedRegion[], by = caller): string {
  const shares = steered(regions, by).regions.toSorted((a, b) => a.region.localeCompare(b.region));
  return shares.map(({ share }) => Math.round(100 * share)).join(" ");
}

test.each([
  ["a first canary, with 99 drained", "1/100 100/100", "drained", "100 0"],
  ["one of two fails", "1/2 2/2", "failing", "100 0"],
  ["a deploy, with ten starting", "10/20 10/10", "failing", "100 0"],
  ["below half", "4/10 10/10", "failing", "80 20"],
  ["one of a hundred", "1/100 100/100", "silent", "2 98"],
  ["one of twelve", "1/12 4/4", "failing", "20 80"],
  ["a tiny neighbour", "20/100 1/1", "failing", "95 5"],
  ["a tiny neighbour and a third", "20/100 2/2 100/100", "failing", "40 4 56"],
  ["all are sick", "2/10 2/10 2/10", "failing", "100 0 0"],
  ["the next is less sick", "1/100 60/100", "failing", "3 97"],
  ["one primary", "1/3 0/3", "failing", "100 0"],
  ["a primary each", "1/3 1/3", "failing", "100 0"],
  ["90 dead workers", "10/100 100/100", "silent", "20 80"],
  ["90 dead workers, an hour later", "10/100 100/100", "gone", "100 0"],
  ["a lost region", "100/100L 2/2 100/100", "failing", "0 4 96"],
  ["only a lost one passes", "0/10 10/10L", "failing", "0 100"],
  ["the routers are down", "10/10U 10/10U", "failing", "100 0"],
  ["lost, and then the routers are down", "10/10L 10/10U", "failing", "0 100"],
  ["sick, and the routers are down", "2/10 10/10U", "failing", "100 0"],
  ["a lost region's shares outlast the routers", "100/100L 2/2U 100/100U", "failing", "0 4 96"],
  ["all of the nearest fail", "0/100 2/2 100/100", "failing", "0 4 96"],
  ["a scale-down", "1/12 4/4", "stopped", "100 0"],
  ["maintenance", "1/12 4/4", "maintained", "100 0"],
  ["a far region is lost", "2/2 100/100L 100/100", "failing", "100 0 0"],
])("%s: %s", (_, regions, kind, shares) => {
  expect(percents(fleet(regions, kind))).toBe(shares);
});

test.each([
  ["1/12 4/4", "100 0"],
  ["0/100 2/2 100/100", "0 100 0"],
  ["100/100L 2/2 100/100", "0 4 96"],
  ["4/4L 2/100 100/100", "0 100 0"],
])("without spilling, only a lost region's traffic is divided: %s", (regions, shares) => {
  expect(percents(fleet(regions), unspilled)).toBe(shares);
});

test("the survivor of fifty hosts keeps only its part of the traffic, also without `spill`, and is not taken for lost", () => {
  const withMinority = (text: string): PlacedRegion[] =>
    fleet(text, "silent").map((it) => (it.region === "a" ? { ...it, ...AS_MINORITY } : it));
  expect(percents(withMinority("1/50 100/100"), unspilled)).toBe("4 96");
  expect(percents(withMinority("5/5 100/100"), unspilled)).toBe("100 0");
});

test("expired registrations with the address of a passing machine spill nothing", () => {
  const expired = rows("a", "failing", 8, { state: "stopped", address: "a-up:1" });
  expect(percents([placed("a", [...rows("a", "up", 2), ...expired]), placed("b", rows("b", "up", 4))])).toBe("100 0");
});

test("a lost region whose machines are forgotten counts as large as the largest one", () => {
  const forgotten = placed("a", [], { class: "serving", source: "index", grade: "expired", contact: "lost" });
  expect(percents([forgotten, ...fleet("0/0 2/2 100/100").slice(1)], unspilled)).toBe("0 4 96");
});

test("without locations, the router's round trips say whether the lost region was the nearer one", () => {
  const [lost, ...live] = fleet("100/100L 2/2 100/100");
  const anywhere = { ...unspilled, near: undefined };
  const after = (nearerThan: string[]): PlacedRegion[] => [...live, ...(lost ? [{ ...lost, nearerThan }] : [])];
  expect(percents(after(["b", "c"]), anywhere)).toBe("0 4 96");
  expect(percents(after(["c"]), anywhere)).toBe("0 100 0");
});

test("a region's machines divide its share by weight, from a column or a tag", () => {
  const instances = [{ weight: 90 }, { tags: "blue,patina.weight=8" }, { weight: 0 }, { weight: "heavy" }].map(
    (more, n) => rows(`m${n}`, "up", 1, more)[0] ?? {},
  );
  expect(steered([placed("a", instances)]).endpoints?.map(({ share }) => share)).toEqual([0.9, 0.08, 0.01, 0.01]);
});

test("a silent former primary gets nothing while any machine passes, also in its own region", () => {
  const former = placed("a", rows("a", "silent", 1, { tags: "primary" }));
  const primary = { ...caller, tags: ["primary"] };
  for (const by of [primary, { ...primary, regions: ["a"] }]) {
    expect(steered([former, placed("b", rows("b", "up", 1))], by).endpoints).toEqual([]);
    expect(withShare(steered([former], by))).toHaveLength(1);
  }
});

test("a drained or stopped machine never gets a share, and shares add up", async () => {
  const kind = fc.constantFrom("up", "silent", "gone", "drained", "failing", "stopped");
  const machine = fc.record({ kind, weight: fc.double(), tags: fc.constantFrom("", "blue") });
  const contact = fc.constantFrom(undefined, "lost" as const, "returning" as const);
  const region = fc.record({
    machines: fc.array(machine),
    contact,
    grade: fc.constantFrom("live" as const, "stale" as const),
  });
  const tags = fc.constantFrom<string[]>([], ["blue"]);
  await fc.assert(
    fc.property(fc.array(region, { maxLength: 3 }), fc.constantFrom(caller, unspilled), tags, (drawn, by, wanted) => {
      const regions = drawn.map(({ machines, contact: verdict, grade }, at) => {
        const instances = machines.flatMap(({ kind: worker, ...more }, n) =>
          rows(`${at}-${n}`, worker, 1, {
            ...more,
            state: ["failing", "stopped"].includes(worker) ? "stopped" : "started",
          }),
        );
        return placed(NAMES[at] ?? "", instances, { grade, ...(verdict && { contact: verdict }) });
      });
      const machines = withShare(steered(regions, { ...by, tags: wanted }));
      for (const { worker, share } of machines) {
        expect(["up", "silent", "gone"]).toContain(worker);
        expect(share).toBeGreaterThan(0);
      }
      const canServe = listMachines(regions, by.rules).some(
        ({ isUsed, row }) => isUsed && wanted.every((tag) => row["tags"] === tag),
      );
      expect(machines.reduce((sum, { share }) => sum + share, 0)).toBeCloseTo(Number(canServe), 9);
    }),
    { numRuns: 1000 },
  );
});
