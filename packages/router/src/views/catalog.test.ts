/** The catalog over a change of agents, long silences and its limit. */
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { Catalog } from "@patina/view";
import { beforeEach, expect, test } from "vitest";
import { SmallFleet } from "../testing/small-fleet.ts";

const KEEP_MS = 20_000;
let fleet: SmallFleet;
let catalog: Catalog;
let loadingAtFirst: readonly string[];

beforeEach(async () => {
  fleet = new SmallFleet();
  fleet.addRegion("iad", 2);
  fleet.addRegion("fra", 1);
  for (const app of ["a", "b"]) fleet.place("iad", app, app);
  fleet.place("fra", "c", "c");
  catalog = new Catalog({ clock: fleet.clock, rules, keepMs: KEEP_MS, machinesMax: 4 });
  fleet.addRouter().links.onRegion((region, link) => catalog.setRegion(region, link));
  loadingAtFirst = catalog.regions("loading");
  await fleet.clock.run(100);
});

test("regions are loading until their first answer", () => {
  expect([loadingAtFirst, catalog.regions("loading")]).toEqual([["iad", "fra"], []]);
});

test("a new router gives a slow region five seconds to respond, but does not wait for one that refuses", async () => {
  fleet.set("frozen", "fra-1");
  fleet.set("down", "iad-1", "iad-2");
  const fresh = new Catalog({ clock: fleet.clock, rules, keepMs: Infinity, machinesMax: 4 });
  fleet.addRouter().links.onRegion((region, link) => fresh.setRegion(region, link));
  await fleet.clock.run(4000);
  expect([fresh.regions("loading"), fresh.regions("unknown")]).toEqual([["fra"], ["iad"]]);
  await fleet.clock.run(2000);
  expect(fresh.regions("unknown")).toEqual(["iad", "fra"]);
});

test("a caller can wait until a change has arrived, and gives up on a region that is down", async () => {
  const counts: number[] = [];
  fleet.set("down", "fra-1");
  for (const [region, app] of [
    ["iad", "a"],
    ["fra", "c"],
  ] as const) {
    fleet.place(region, app, app, "new");
    catalog.whenCurrent(region, app, 1000, () => counts.push(catalog.machines(app).length));
  }
  await fleet.clock.run(500);
  expect(counts).toEqual([2]);
  await fleet.clock.run(1000);
  expect(counts).toEqual([2, 1]);
});

test.each(["stays", "fails"])(
  "a settling region's apps are listed at once, and none is absent until it has settled: its agent %s",
  async (fate) => {
    const agents = fleet.addRegion("syd", 2);
    for (const agent of agents) agent.isSettling = true;
    for (const app of ["kept", "deleted"]) fleet.place("syd", app, app);
    const fresh = new Catalog({ clock: fleet.clock, rules, keepMs: KEEP_MS, machinesMax: 10 });
    fresh.setRegion("syd", fleet.addRouter().links.getOrOpen("syd"));
    await fleet.clock.run(100);
    fleet.place("syd", "deleted");
    await fleet.clock.run(9000);
    expect([fresh.regions("loading"), fresh.apps()]).toEqual([["syd"], ["deleted", "kept"]]);

    if (fate === "fails") fleet.set("down", "syd-1");
    await fleet.clock.run(500);
    for (const agent of agents) {
      agent.isSettling = false;
      agent.feed.changedAll();
    }
    await fleet.clock.run(50);
    expect([fresh.regions("known"), fresh.apps()]).toEqual([["syd"], ["kept"]]);
  },
);

test("an app that ends while the link changes its agent is removed", async () => {
  expect([catalog.regions("known"), catalog.apps()]).toEqual([
    ["iad", "fra"],
    ["a", "b", "c"],
  ]);
  fleet.set("frozen", "iad-1");
  fleet.place("iad", "a");
  await fleet.clock.run(2000);
  expect(catalog.apps()).toEqual(["b", "c"]);
});

test("an app is also removed if it ended too long ago to be among the next agent's recent changes", async () => {
  const patient = new Catalog({ clock: fleet.clock, rules, keepMs: Infinity, machinesMax: 4 });
  fleet.addRouter().links.onRegion((region, link) => patient.setRegion(region, link));
  await fleet.clock.run(100);
  fleet.set("down", "iad-1", "iad-2");
  fleet.place("iad", "a");
  await fleet.clock.run(120_000);
  expect(patient.apps()).toEqual(["a", "b", "c"]);
  fleet.set("running", "iad-2");
  await fleet.clock.run(5000);
  expect(patient.apps()).toEqual(["b", "c"]);
});

test("a silent region keeps its machines for a while, then counts as lost, and returns whole", async () => {
  fleet.set("down", "fra-1");
  await fleet.clock.run(KEEP_MS - 1000);
  expect([catalog.apps().length, Math.round(catalog.ageMs("c") / 1000), catalog.ageMs("a")]).toEqual([3, 19, 0]);
  await fleet.clock.run(2000);
  expect([catalog.apps().length, catalog.gaps(), catalog.regions("lost")]).toEqual([
    2,
    ["region fra (fra-1: refused)"],
    ["fra"],
  ]);
  fleet.set("running", "fra-1");
  await fleet.clock.run(3000);
  expect([catalog.apps(), catalog.gaps()]).toEqual([["a", "b", "c"], []]);
});

test("a region beyond the limit is refused, gives its room back, and is tried again later", async () => {
  fleet.place("fra", "c", "c", "d", "e");
  await fleet.clock.run(1000);
  expect(catalog.gaps()).toEqual([expect.stringContaining("holds at most 4 machines")]);
  fleet.place("iad", "x", "x", "y");
  await fleet.clock.run(1000);
  expect(catalog.apps()).toEqual(["a", "b", "x"]);
  for (const [region, app] of [
    ["iad", "x"],
    ["fra", "c"],
  ] as const)
    fleet.place(region, app, app);
  await fleet.clock.run(60_000);
  expect(catalog.apps()).toEqual(["a", "b", "c", "x"]);
});

test("a region with too many machines that took long to arrive is left alone for longer", async () => {
  for (const app of ["x", "y"]) fleet.place("fra", app, app);
  await fleet.clock.run(55_000);
  fleet.set("frozen", "fra-1");
  await fleet.clock.run(20_000); // The second try takes 15 s.
  fleet.set("running", "fra-1");
  await fleet.clock.run(10_000);
  fleet.place("fra", "y");
  await fleet.clock.run(240_000);
  expect(catalog.apps()).toEqual(["a", "b"]);
  await fleet.clock.run(240_000);
  expect(catalog.apps()).toEqual(["a", "b", "c", "x"]);
});

test("versions grow although the clock goes back", async () => {
  const before = catalog.version("b");
  fleet.clock.now = () => ({ wallMs: 1, monotonicMs: fleet.clock.monotonicMs() });
  fleet.place("iad", "b", "z");
  await fleet.clock.run(100);
  expect(catalog.version("b")).toBeGreaterThan(before);
});
