/** How shares become localities, and the encodings that Envoy or gRPC would misread. */
import { defaultEndpointRules, type MachineRow } from "@patina/endpoints";
import type { PlacedRegion } from "@patina/placement";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { localitiesOf } from "./localities.ts";
import { allowedInterpretations, interpretationsOf } from "./readings.ts";
import { ReturnedRegions } from "./returned-regions.ts";
import type { Locality } from "./weighted-localities.ts";

const NAMES = ["iad", "fra", "syd"];
const places = new Map(NAMES.map((name, at) => [name, { lat: 0, lon: 10 * at }]));
const [UP, DOWN] = [{}, { worker: "down" }];
const times = (count: number, row: MachineRow): MachineRow[] => Array.from({ length: count }, () => row);

function localities(machines: readonly MachineRow[][], { spills = false, name = "web", lost = "" } = {}): Locality[] {
  const regions = machines.map((rows, at): PlacedRegion => {
    const region = NAMES[at] ?? "";
    const instances = rows.map((row, n) => ({ id: `${region}${n}`, address: `10.${at}.0.${n}:80`, ...row }));
    const facts = { grade: "live", ageMs: 0, source: "region", hosts: { worker: { down: "dead" } } } as const;
    return { region, ...facts, instances, ...(region === lost && { contact: "lost" }) };
  });
  const placement = { app: "web", result: "found", complete: true, regions, missing: [] } as const;
  const viewpoint = { near: "iad", places, rules: { ...defaultEndpointRules, spills }, addressesOf: () => [] };
  return localitiesOf({ placement }, viewpoint, interpretationsOf(name).at(-1)) ?? [];
}

const texts = (all: readonly Locality[]): string[] =>
  all.map((it) =>
    [it.priority, it.region, it.subZone ?? [], it.weight, it.targets.map(({ weight }) => weight ?? "-")]
      .flat()
      .join(" "),
  );

test("a canary has a locality of its own, since gRPC reads only the weights of those", () => {
  expect(texts(localities([[...times(2, { weight: 19 }), { weight: 2 }], [UP]]))).toEqual([
    "0 iad weight-19 950000 475000 475000",
    "0 iad weight-2 50000 50000",
    "1 fra 1000000 1000000",
  ]);
});

test("regions with seats share the first priority, and no unhealthy machine makes Envoy spill again", () => {
  const fleet = [[UP, ...times(11, DOWN)], times(4, UP), [DOWN]];
  expect(texts(localities(fleet, { spills: true }))).toEqual([
    "0 iad 200000 200000",
    "0 fra 800000 200000 200000 200000 200000",
  ]);
  expect(localities(fleet).flatMap(({ targets }) => targets.filter((it) => !it.isHealthy))).toHaveLength(11);
  expect(texts(localities([[UP, UP, DOWN], [UP]], { spills: true }))).toEqual(["0 iad 1 - -", "1 fra 1 -"]);
});

test("a canary leaves Envoy the silent machines, by which it spills on its own", () => {
  const [first] = localities([
    [UP, DOWN, DOWN],
    [UP, { weight: 2 }],
  ]);
  expect([first?.weight, first?.targets.map(({ isHealthy }) => isHealthy)]).toEqual([1_000_000, [true, false, false]]);
});

test("a lost region is emptied, and a tiny neighbour gets only its seats", () => {
  const all = localities([times(20, UP), [UP], times(20, UP)], { lost: "iad" });
  expect(all.map(({ priority, region, weight }) => `${priority} ${region} ${weight}`)).toEqual([
    "0 fra 100000",
    "0 syd 900000",
    "1 iad 1",
  ]);
});

test("Consul's names select by tag, within a region or in all", () => {
  const fleet = [[{ tags: "replica" }, { tags: "primary", ...DOWN }], [{ tags: "primary" }]];
  const ips = (name: string): string[] =>
    localities(fleet, { name }).flatMap(({ targets }) => targets.map(({ ip }) => ip));
  expect(ips("primary.db.query.consul")).toEqual(["10.1.0.0"]);
  expect(ips("primary.db.service.fra.consul")).toEqual(["10.1.0.0"]);
  expect(ips("primary.db.service.consul")).toEqual([]);
  expect(ips("replica.db.service.consul")).toEqual(["10.0.0.0"]);
});

test.each(["primary.db.query.consul", "primary.db.service.iad.consul"])(
  "%s has no primary of a lost region while a replica passes",
  (name) => {
    expect(localities([[{ tags: "primary" }], [UP]], { name, lost: "iad" })).toEqual([]);
    expect(localities([[{ tags: "primary" }]], { name, lost: "iad" })).toHaveLength(1);
  },
);

test("a token for one app reads neither another app through Consul's names, nor an app with such a name", () => {
  const appsFor = (allowed: string): string[] =>
    allowedInterpretations("db.service.consul", (app) => expect(app).toBe(allowed)).map(({ app }) => app);
  expect(appsFor("db")).toEqual(["db"]);
  expect(appsFor("db.service.consul")).toEqual(["db.service.consul"]);
  expect(() => appsFor("web")).toThrow("web");
});

test("no weight is 0 or overflows, no locality comes twice, and priorities have no gap", async () => {
  const machine = fc.record({ weight: fc.oneof(fc.double(), fc.nat(3)), worker: fc.constantFrom("up", "down") });
  const options = fc.record({ spills: fc.boolean(), lost: fc.constantFrom("", ...NAMES) });
  const returns = new ReturnedRegions();
  await fc.assert(
    fc.property(fc.array(fc.array(machine), { maxLength: 3 }), options, (fleet, how) => {
      const all = returns.trackAndRename(localities(fleet, how), 1);
      const weights = all.flatMap(({ weight, targets }) => [weight, ...targets.map((it) => it.weight ?? 1)]);
      expect(weights.filter((weight) => !Number.isInteger(weight) || weight < 1 || weight > 2e6)).toEqual([]);
      expect(new Set(all.map(({ region, subZone }) => `${region} ${subZone}`)).size).toBe(all.length);
      const priorities = [...new Set(all.map(({ priority }) => priority))];
      expect(priorities).toEqual([...priorities.keys()]);
    }),
    { numRuns: 500 },
  );
});
