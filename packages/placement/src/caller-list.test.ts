/** What a question selects when regions are sick, lost or old. */
import { defaultEndpointRules as rules, type MachineRow } from "@patina/endpoints";
import { expect, test } from "vitest";
import { type CallerList, callerList } from "./caller-list.ts";
import type { EndpointSelection } from "./caller-question.ts";
import type { PlacedRegion, Placement } from "./placement.ts";

const places = new Map(["iad", "fra", "syd"].map((name, at) => [name, { lat: 0, lon: 10 * at }]));

function region(name: string, rows: readonly MachineRow[], more: Partial<PlacedRegion> = {}): PlacedRegion {
  const instances = rows.map((row, n) => ({ id: `${name}${n}`, address: `${name}:${n + 1}`, ...row }));
  return {
    region: name,
    grade: "live",
    ageMs: 0,
    source: "region",
    instances,
    hosts: { worker: { down: "dead" } },
    ...more,
  };
}

function listOf(
  regions: readonly PlacedRegion[],
  question: EndpointSelection,
  more: Partial<Placement> = {},
): CallerList {
  const placement = { app: "db", result: "found", complete: true, regions, missing: [], ...more } as const;
  return callerList({ placement }, question, { rules, places });
}

function idsOf(...asked: Parameters<typeof listOf>): string[] | undefined {
  return listOf(...asked).endpoints?.map(({ id }) => id);
}

test.each<EndpointSelection>([
  {},
  { regions: ["iad"] },
  { regions: ["iad", "fra"] },
  { nearest: { count: 1, seed: "" } },
])("the tag primary has no silent primary while a replica passes, with %j", (more) => {
  const question = { tags: ["primary"], ...more };
  const silent = [
    region("iad", [{ tags: "primary", worker: "down" }]),
    region("iad", [{ tags: "primary" }], { contact: "lost" }),
  ];
  for (const former of silent) {
    expect(idsOf([former, region("fra", [{ tags: "replica" }])], question)).toEqual([]);
    expect(idsOf([former], question)).toEqual(["iad0"]);
  }
});

test("over many agents, the nearest machine is in each region as often as its seats say", () => {
  const twenty = Array.from({ length: 20 }, () => ({}));
  const regions = [region("fra", [{}]), region("syd", twenty), region("iad", twenty, { contact: "lost" })];
  const chosen = Array.from({ length: 1000 }, (_, n) =>
    idsOf(regions, { near: "iad", nearest: { count: 1, seed: `agent-${n}` } }),
  );
  expect(chosen.filter((ids) => ids?.[0] === "fra0").length / 1000).toBeCloseTo(0.1, 1);
});

test("a lost region comes last, unless the caller uses every machine that it gets", () => {
  const regions = [region("iad", [{}], { contact: "lost" }), region("syd", [{}]), region("fra", [{}])];
  expect(idsOf(regions, { near: "iad" })).toEqual(["fra0", "syd0", "iad0"]);
  expect(idsOf(regions, { near: "iad", omitsLost: true })).toEqual(["fra0", "syd0"]);
  expect(idsOf(regions, { near: "iad", regions: "first" })).toEqual(["fra0"]);
});

test("the age of a heartbeat does not outrank the distance", () => {
  const regions = [region("syd", [{}]), region("iad", [{}], { grade: "expired" })];
  expect(idsOf(regions, { near: "iad" })).toEqual(["iad0", "syd0"]);
});

test("a list without a late worker is incomplete, and unknown if nothing that passes is left", () => {
  const regions = [region("iad", [{ worker: "late", tags: "primary" }, { worker: "prompt" }]), region("fra", [{}])];
  const tooOld = [{ region: "iad", workers: ["late"] }];
  expect(listOf(regions, { tooOld })).toMatchObject({
    result: "found",
    complete: false,
    endpoints: [{ id: "iad1" }, { id: "fra0" }],
    missing: [{ region: "iad", reason: "its machines on late are older than max_age" }],
  });
  expect(listOf(regions, { tooOld, tags: ["primary"] })).toMatchObject({ result: "unknown", endpoints: undefined });
  expect(idsOf(regions, { tooOld: [{ region: "iad" }] })).toEqual(["fra0"]);
  expect(idsOf([region("iad", [{ worker: "late" }, { worker: "down" }])], { tooOld })).toBeUndefined();
});

test("an empty list needs the word of every selected region that has the app, but a tag that has ended does not", () => {
  const silent = { complete: false, missing: [{ region: "fra", reason: "silent" }] };
  const [stopped, replica] = [[region("iad", [{ state: "stopped" }])], [region("iad", [{ tags: "replica" }])]];
  expect(listOf(stopped, {}, silent)).toMatchObject({ endpoints: [], complete: false });
  for (const regions of [stopped, replica]) regions.push(region("fra", [], { source: "index" }));
  expect(idsOf(stopped, {}, silent)).toBeUndefined();
  expect(listOf(stopped, { regions: ["iad"] }, silent)).toMatchObject({ endpoints: [], isTold: true });
  expect(listOf(replica, { tags: ["primary"] }, silent)).toMatchObject({ endpoints: [], isTold: false });
});

test("without routers, a stopped app has an empty list only if the worker has their last word", () => {
  const missing = [{ region: "(all others)", reason: "silent" }];
  const listAt = (expectsNoOtherRegion: boolean, ...more: PlacedRegion[]) => {
    const regions = [region("iad", [{ state: "stopped" }]), ...more];
    const placement = { app: "db", result: "found", complete: false, missing, regions } as const;
    return callerList({ placement, hasPartialMap: true, expectsNoOtherRegion: expectsNoOtherRegion }, {}, { rules });
  };
  expect(listAt(true)).toMatchObject({ endpoints: [], complete: false, isTold: false });
  expect(listAt(false).result).toBe("unknown");
  expect(listAt(true, region("fra", [], { source: "index" })).result).toBe("unknown");
});

test("a named region's silent machines are no last resort while another named region passes", () => {
  const regions = [region("iad", [{ worker: "down" }]), region("fra", [{}])];
  expect(idsOf(regions, { regions: ["iad", "fra"] })).toEqual(["fra0"]);
  expect(idsOf(regions, { regions: ["iad"] })).toEqual(["iad0"]);
});

test("a large app's kept machines serve callers with other rules and places", () => {
  const many = Array.from({ length: 200 }, () => ({ inner: "10.9.9.9:1" }));
  const placement = { app: "db", result: "found", complete: true, missing: [] } as const;
  const known = { placement: { ...placement, regions: [region("iad", many), region("fra", many)] } };
  const firstOf = (near: string, addressColumn: string) =>
    callerList(known, { near }, { rules: { ...rules, addressColumn }, places }).endpoints?.[0];
  expect([firstOf("iad", "address"), firstOf("fra", "address"), firstOf("fra", "inner")]).toMatchObject([
    { host: "iad" },
    { host: "fra" },
    { host: "10.9.9.9", region: "fra" },
  ]);
});
