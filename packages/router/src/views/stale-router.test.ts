/** What a router answers whose index is behind, and that `/placement` and the view have one rule for a complete answer. */
import { must } from "@patina/base";
import { Fib, type RegionState } from "@patina/placement";
import { beforeEach, expect, test } from "vitest";
import type { Router } from "../lookups/router.ts";
import { idsOf, SmallFleet } from "../testing/small-fleet.ts";

const STOPPED = [{ id: "old", state: "stopped", address: "10.0.0.1:80" }];

let fleet: SmallFleet;
let router: Router;
let index: { fib: Fib; regions: Map<string, RegionState>; isStale: boolean };

beforeEach(async () => {
  fleet = new SmallFleet();
  for (const region of ["iad", "fra", "syd"]) fleet.addRegion(region, 1);
  fleet.place("iad", "web", "old");
  index = { fib: fleet.fib, regions: fleet.regions, isStale: false };
  router = fleet.addRouter({}, {}, () => index);
  await fleet.seen(router.view, "web");
  await fleet.clock.run(1000);
});

/** From now on the index has no news of these regions. */
function cutIndex(...unheard: readonly string[]): void {
  const fib = new Fib();
  fib.set("web", fleet.fib.lookup("web"));
  const regions = [...fleet.regions].map(([name, it]) => [name, unheard.includes(name) ? { ...it } : it] as const);
  index = { fib, regions: new Map(regions), isStale: true };
}

/** The machines and `complete`, which both ways of asking have to agree on. */
async function answer(app = "web"): Promise<[string | undefined, boolean]> {
  const placements = [(await fleet.seen(router.view, app)).placement, await fleet.resolve(router, app)];
  placements.push(await fleet.resolve(router, app, { maxAgeMs: 5000 }));
  const [first, ...others] = placements.map((placement): [string | undefined, boolean] => [
    idsOf({ placement })?.sort().join(),
    placement.complete,
  ]);
  expect(others).toEqual([first, first]);
  return must(first, "an answer");
}

test("it asks the regions at once about an app without a passing machine, and about a new one", async () => {
  cutIndex("iad", "fra", "syd");
  fleet.place("fra", "web", "new");
  fleet.place("syd", "api", "first");
  fleet.put("iad", "web", STOPPED);
  await fleet.clock.run(1000);
  expect([await answer(), await answer("api")]).toEqual([
    ["new", true],
    ["first", true],
  ]);
});

test("it finds a further region of a running app once a heartbeat is overdue", async () => {
  cutIndex("fra");
  fleet.place("fra", "web", "new");
  await fleet.clock.run(8000);
  expect(router.view.subscribeAndRead("web").placement.complete).toBe(false);
  await fleet.clock.run(100);
  expect(await answer()).toEqual(["new,old", true]);
});

test("no list is complete while more regions are unheard than it may ask", async () => {
  for (const region of ["ams", "nrt"]) fleet.addRegion(region, 1);
  await fleet.clock.run(1000);
  cutIndex(...fleet.regions.keys());
  await fleet.clock.run(8000);
  expect(await answer()).toEqual(["old", false]);
});

test("workers leave it for a router that hears every region", async () => {
  const other = fleet.addRouter({}, {}, () => ({ isStale: true }));
  await fleet.seen(fleet.addWorker("syd"), "web");
  expect(other.view.size).toBe(0);
  cutIndex("fra");
  await fleet.clock.run(8000);
  expect(other.view.size).toBe(1);
});

test("the survivor of two routers asks no region, and keeps its workers", async () => {
  const other = fleet.addRouter();
  await fleet.seen(fleet.addWorker("syd"), "web");
  cutIndex();
  await fleet.clock.run(60_000);
  expect([await answer(), await answer("nowhere"), other.view.size]).toEqual([["old", true], ["", true], 0]);
  expect(fleet.served.get("fra-1")?.sent.filter((line) => line.includes('"app"'))).toEqual([]);
});

test("a region in doubt makes only lists without a passing machine incomplete, for as long as it lasts", async () => {
  fleet.put("iad", "idle", STOPPED);
  expect(await answer("idle")).toEqual(["", true]);
  fleet.set("frozen", "fra-1");
  await fleet.clock.run(6000);
  expect([await answer(), await answer("idle")]).toEqual([
    ["old", true],
    ["", false],
  ]);
  fleet.set("running", "fra-1");
  await fleet.clock.run(3000);
  expect(await answer("idle")).toEqual(["", true]);
});

test("a worker's list ages while its router waits for a region in doubt", async () => {
  const worker = fleet.addWorker("syd");
  await fleet.seen(worker, "web");
  cutIndex("fra");
  await fleet.clock.run(1000);
  fleet.set("frozen", "fra-1");
  fleet.put("iad", "web", STOPPED);
  await fleet.clock.run(1200);
  expect(idsOf(worker.subscribeAndRead("web"))).toEqual(["old"]);
  expect(worker.subscribeAndRead("web").ageMs(fleet.clock.monotonicMs())).toBeGreaterThanOrEqual(1190);
});
