/** Tests the endpoint lists of a local app. */
import { CALLER_UNKNOWN, defaultEndpointRules, type MachineRow } from "@patina/endpoints";
import { expect, test } from "vitest";
import { type CallerList, callerList, withEndpoints } from "./caller-list.ts";
import type { EndpointSelection, KnownApp, Viewpoint } from "./caller-question.ts";
import { type PlacedRegion, type Placement, placementOf } from "./placement.ts";

const places = new Map(["iad", "fra", "syd"].map((name, at) => [name, { lat: 0, lon: 10 * at }]));
const ROUTER: Viewpoint = { rules: { ...defaultEndpointRules, spills: true }, places };
const WORKER: Viewpoint = { ...ROUTER, ownRegion: "iad" };
const PRIMARY = { tags: "primary" };
const UNREACHABLE = { tags: "primary", worker: "down" };

function region(name: string, rows: readonly MachineRow[], more: Partial<PlacedRegion> = {}): PlacedRegion {
  const instances = rows.map((row, n) => ({ id: `${name}${n}`, address: `${name}:${n + 1}`, ...row }));
  const hosts = { worker: { down: "dead" as const } };
  return { region: name, grade: "live", ageMs: 0, source: "region", instances, hosts, ...more };
}

const FRA = region("fra", [PRIMARY]);

function db(regions: readonly PlacedRegion[], missing: Placement["missing"] = [], hasPartialMap = false): KnownApp {
  return { placement: { ...placementOf("db", regions, missing, !hasPartialMap), local: true }, hasPartialMap };
}

function idsOf({ endpoints }: Pick<CallerList, "endpoints">): string[] | undefined {
  return endpoints?.map(({ id }) => id);
}

const SELECTIONS: EndpointSelection[] = [
  {},
  { tags: ["primary"] },
  { regions: "first" },
  { nearest: { count: 3, seed: "" } },
  { near: "mars" },
  { near: { lat: 0, lon: 10 } },
];

test.each<[string, PlacedRegion[], string[]]>([
  ["healthy", [region("iad", [PRIMARY])], ["iad0"]],
  ["stopped", [region("iad", [{ ...PRIMARY, state: "stopped" }])], []],
  ["removed", [], []],
  ["drained", [region("iad", [PRIMARY], { out: { drained: true } })], []],
  ["on an unreachable worker", [region("iad", [UNREACHABLE])], ["iad0"]],
  ["in a lost region", [region("iad", [PRIMARY], { contact: "lost" })], ["iad0"]],
  ["mostly unhealthy", [region("iad", [PRIMARY, UNREACHABLE, UNREACHABLE, UNREACHABLE, UNREACHABLE])], ["iad0"]],
])("a worker lists only its own region's database while that is %s", (_state, own, wanted) => {
  for (const selection of SELECTIONS) {
    const list = callerList(db([...own, FRA]), selection, WORKER);
    expect([idsOf(list), list.result, list.complete]).toEqual([wanted, "found", true]);
  }
});

test("beside a healthy replica, the tag of an unreachable primary selects nothing", () => {
  const app = db([region("iad", [UNREACHABLE, { tags: "replica" }]), FRA]);
  expect(idsOf(callerList(app, { tags: ["primary"] }, WORKER))).toEqual([]);
});

test.each([WORKER, ROUTER])("`near` names the caller's region, even one without the app", (viewpoint) => {
  const app = db([region("iad", [PRIMARY]), FRA]);
  expect(idsOf(callerList(app, { near: "fra" }, viewpoint))).toEqual(["fra0"]);
  expect(idsOf(callerList(app, { near: "syd" }, viewpoint))).toEqual([]);
});

test.each([WORKER, ROUTER])("all regions and named ones widen the list, and each fails open by itself", (viewpoint) => {
  const app = db([region("iad", [UNREACHABLE]), FRA]);
  for (const regions of ["all", ["iad", "fra"]] as const)
    expect(idsOf(callerList(app, { regions, tags: ["primary"] }, viewpoint))).toEqual(["iad0", "fra0"]);
  expect(idsOf(callerList(app, { regions: ["fra"] }, viewpoint))).toEqual(["fra0"]);
});

test.each(SELECTIONS)("a router that is not told a region answers `unknown`, and keeps the rows: %j", (selection) => {
  const app = db([FRA]);
  const refusal = { result: "unknown", complete: false, missing: [CALLER_UNKNOWN] };
  expect(callerList(app, selection, ROUTER)).toMatchObject({ ...refusal, endpoints: undefined, isTold: false });
  expect(withEndpoints(app, selection, ROUTER)).toEqual({ app: "db", local: true, regions: [FRA], ...refusal });
  expect(callerList(db([]), selection, ROUTER)).toMatchObject({ result: "absent", endpoints: [] });
});

test("an outage of the routers or of another region leaves the worker's own list complete", () => {
  const missing = ["(all others)", "fra"].map((name) => ({ region: name, reason: "down" }));
  const fromIndex = region("fra", [], { source: "index" });
  for (const own of [[], [region("iad", [PRIMARY])]]) {
    const app = db([...own, fromIndex], missing, true);
    for (const selection of [{}, { regions: ["iad"], tags: ["primary"] }])
      expect(callerList(app, selection, WORKER)).toMatchObject({ result: "found", complete: true, isTold: true });
    expect(callerList(app, { near: "fra" }, WORKER)).toMatchObject({ result: "unknown", endpoints: undefined });
  }
});

test("until a worker has met a router, a name that it cannot place may be another region", () => {
  const newWorker = { ...WORKER, places: Object.assign(new Map([["iad", undefined]]), { isPartial: true as const }) };
  for (const missing of [[], [{ region: "(all others)", reason: "down" }]]) {
    const app = db([region("iad", [PRIMARY])], missing);
    expect(callerList(app, { near: "fra" }, newWorker)).toMatchObject({ result: "unknown", endpoints: undefined });
    expect(withEndpoints(app, { near: "fra" }, newWorker)).toMatchObject({ result: "unknown", complete: false });
    for (const near of [undefined, "iad", { lat: 0, lon: 10 }])
      expect(idsOf(callerList(app, { near }, newWorker))).toEqual(["iad0"]);
  }
  const web = { placement: placementOf("web", [region("iad", [PRIMARY])], [], true) };
  expect(idsOf(callerList(web, { near: "fra" }, newWorker))).toEqual(["iad0"]);
});

test("a stale worker does not claim that its region lacks the app", () => {
  const list = callerList(db([FRA], [{ region: "iad", reason: "stale" }]), {}, WORKER);
  expect(list).toMatchObject({ result: "unknown", endpoints: undefined });
});
