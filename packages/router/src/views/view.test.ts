/** What views follow and drop, and what a worker answers without routers. */
import { beforeEach, expect, test } from "vitest";
import { listed, idsOf, SmallFleet } from "../testing/small-fleet.ts";

const HOUR_MS = 3_600_000;
let fleet: SmallFleet;

beforeEach(() => {
  fleet = new SmallFleet();
  for (const region of ["iad", "fra"]) fleet.addRegion(region, 1);
  fleet.place("iad", "web", "i");
  fleet.place("fra", "web", "f");
  fleet.place("fra", "far", "x");
});

test("a worker lists its own region first, from its own rows at once, and the others through a router", async () => {
  fleet.addRouter();
  const worker = fleet.addWorker("iad");
  expect(idsOf(await fleet.seen(worker, "web"))).toEqual(["i", "f"]);
  expect((await fleet.seen(worker, "nobody")).placement).toMatchObject({ result: "absent", complete: true });
  const sent = fleet.served.get("router-1")?.sent ?? [];
  sent.length = 0;
  fleet.place("iad", "web", "j");
  expect(idsOf(worker.subscribeAndRead("web"))).toEqual(["j", "f"]);
  await fleet.clock.run(1000);
  expect(sent.filter((line) => line.startsWith('{"app"'))).toEqual([]);
  fleet.place("fra", "nobody", "n");
  await fleet.clock.run(30);
  expect(idsOf(worker.subscribeAndRead("nobody"))).toEqual(["n"]);
});

test.each(["down", "frozen"] as const)(
  "with its routers %s, it keeps followed apps for a day, and calls none absent",
  async (state) => {
    fleet.addRouter();
    const worker = fleet.addWorker("iad");
    for (const app of ["web", "far", "nobody"]) await fleet.seen(worker, app);
    fleet.set(state, "router-1");
    fleet.clock.skip(HOUR_MS);
    await fleet.clock.run(30_000);
    fleet.place("iad", "web", "j");
    const far = await fleet.seen(worker, "far");
    expect([idsOf(far), far.placement.complete, Math.round(far.ageMs(fleet.clock.monotonicMs()) / HOUR_MS)]).toEqual([
      ["x"],
      false,
      1,
    ]);
    expect(idsOf(await fleet.seen(worker, "web"))).toEqual(["j", "f"]);
    for (const app of ["nobody", "never-asked"])
      expect((await fleet.seen(worker, app)).placement.result).toBe("unknown");
    fleet.clock.skip(23 * HOUR_MS);
    expect([worker.subscribeAndRead("far").placement.result, idsOf(worker.subscribeAndRead("web"))]).toEqual([
      "unknown",
      ["j"],
    ]);
    fleet.set("running", "router-1");
    await fleet.clock.run(5000);
    expect(listed(await fleet.seen(worker, "far"))).toMatchObject({
      complete: true,
      endpoints: [{ id: "x" }],
    });
  },
);

test("a worker leaves a frozen router within two seconds", async () => {
  for (let n = 0; n < 2; n++) fleet.addRouter();
  const worker = fleet.addWorker("iad");
  await fleet.seen(worker, "far");
  await fleet.clock.run(3000);
  fleet.set("frozen", "router-1");
  fleet.place("fra", "far", "y");
  await fleet.clock.run(1800);
  expect(idsOf(worker.subscribeAndRead("far"))).toEqual(["y"]);
});

test("a router that cannot reach a region, or has no map yet, takes no machines from a worker", async () => {
  for (let n = 0; n < 2; n++) fleet.addRouter();
  const worker = fleet.addWorker("iad");
  await fleet.seen(worker, "far");
  fleet.set("down", "router-1", "fra-1");
  await fleet.clock.run(60_000);
  expect(listed(worker.subscribeAndRead("far"))).toMatchObject({
    regions: [{ source: "kept" }],
    endpoints: [{ id: "x" }],
  });
  await fleet.clock.run(550_000);
  expect(listed(worker.subscribeAndRead("far"))).toMatchObject({
    regions: [{ contact: "lost" }],
    endpoints: [{ id: "x" }],
  });

  fleet.set("running", "fra-1");
  await fleet.clock.run(5000);
  fleet.set("down", "router-2");
  fleet.isMapWhole = false;
  fleet.fib.set("far", []);
  fleet.regions.clear();
  fleet.addRouter();
  await fleet.clock.run(10_000);
  expect(fleet.served.get("router-3")?.sent.join()).toContain('"blind":true');
  expect(listed(worker.subscribeAndRead("far"))).toMatchObject({ complete: false, endpoints: [{ id: "x" }] });
});

test("an app that has ended while the worker had no router is absent afterwards", async () => {
  fleet.addRouter();
  const worker = fleet.addWorker("iad");
  await fleet.seen(worker, "far");
  fleet.set("down", "router-1");
  await fleet.clock.run(5000);
  fleet.place("fra", "far");
  fleet.set("running", "router-1");
  await fleet.clock.run(5000);
  expect(worker.subscribeAndRead("far").placement.result).toBe("absent");
});

test("unknown names displace no app, at a router and at a worker, and leave nothing at the other end", async () => {
  const limits = { appsMax: 100, unknownNamesMax: 20 };
  const { view: router } = fleet.addRouter(limits);
  const worker = fleet.addWorker("iad", limits);
  await fleet.seen(worker, "far");
  await fleet.clock.run(2000);
  const kept = worker.subscribeAndRead("far");
  for (let n = 0; n < 2000; n++) {
    for (const view of [router, worker]) view.subscribeAndRead(`unknown-${n}`);
    if (n % 10 === 0) await fleet.clock.run(20);
    expect(Math.max(router.size, worker.size)).toBeLessThanOrEqual(60);
  }
  expect(kept.touchAndCheckServable(fleet.clock.monotonicMs())).toBe(true);
  await fleet.clock.run(150_000);
  expect([router.size, worker.size]).toEqual([1, 1]);
});

test("a full view drops the apps that were asked for longest ago, and refuses only when all are watched", async () => {
  const { view } = fleet.addRouter({ appsMax: 8 });
  const apps = Array.from({ length: 20 }, (_, n) => `app-${n}`);
  for (const app of apps) fleet.place("iad", app, app);
  const first = await fleet.seen(view, "web");
  for (const app of apps) {
    await fleet.seen(view, app);
    expect([
      first.touchAndCheckServable(fleet.clock.monotonicMs()) || idsOf(view.subscribeAndRead("web"))?.length === 2,
      view.size <= 8,
    ]).toEqual([true, true]);
  }
  for (const app of apps.slice(0, 8)) view.watch(app, () => undefined);
  expect(() => view.subscribeAndRead("far")).toThrow("8 apps are watched");
});

test("too many machines drop apps, too", async () => {
  const { view, source } = fleet.addRouter({ machinesMax: 10 });
  for (let n = 0; n < 10; n++) {
    fleet.place("iad", `app-${n}`, "a", "b", "c");
    await fleet.seen(view, `app-${n}`);
  }
  await fleet.clock.run(10_000);
  expect([source.machines, view.size]).toEqual([9, 3]);
});

test("an app with endpoints does not wait for a further region", async () => {
  const { view } = fleet.addRouter();
  await fleet.seen(view, "far");
  fleet.set("frozen", "iad-1");
  fleet.place("iad", "far", "y");
  expect([view.subscribeAndRead("far").isPending, idsOf(view.subscribeAndRead("far"))]).toEqual([false, ["x"]]);
});

test("names are found whatever their case, and above apps with dots, also through a router", async () => {
  fleet.addRouter();
  const worker = fleet.addWorker("iad");
  for (const name of ["redis", "orders", "shop"]) await fleet.seen(worker, name);
  for (const app of ["Redis", "redis", "Orders", "api.shop"]) fleet.place("fra", app, app);
  await fleet.clock.run(100);
  expect(["Redis", "REDIS", "orders"].map((name) => worker.appNamed(name))).toEqual(["Redis", "redis", "Orders"]);
  expect(worker.subscribeAndRead("shop").names).toEqual({ isAbove: true });
  fleet.place("fra", "api.shop");
  await fleet.clock.run(100);
  expect(worker.subscribeAndRead("shop").names).toBeUndefined();
});

test("a worker leaves a router that cannot reach a region, unless no router can", async () => {
  fleet.addRouter();
  fleet.addRouter();
  const worker = fleet.addWorker("iad");
  await fleet.seen(worker, "far");
  fleet.set("down", "fra-1");
  await fleet.clock.run(30_000);
  expect(fleet.served.get("router-2")?.sent.filter((line) => line.startsWith('{"app"'))).toEqual([]);
  fleet.refused.add("router-1>fra-1");
  fleet.set("running", "fra-1");
  fleet.place("fra", "far", "y");
  await fleet.clock.run(20_000);
  expect([idsOf(worker.subscribeAndRead("far")), worker.subscribeAndRead("far").placement.complete]).toEqual([
    ["y"],
    true,
  ]);
});

test("without routers, the own region has no age, and an app with capitals is found by its exact name", async () => {
  fleet.place("fra", "Far", "X");
  fleet.addRouter();
  const worker = fleet.addWorker("iad");
  for (const app of ["web", "Far"]) await fleet.seen(worker, app);
  fleet.set("down", "router-1");
  await fleet.clock.run(10_000);
  const ageIn = (region: string): number => worker.subscribeAndRead("web").ageMs(fleet.clock.monotonicMs(), [region]);
  expect([ageIn("iad"), ageIn("fra") > 9000]).toEqual([0, true]);
  await fleet.seen(worker, "far");
  expect([worker.appNamed("Far"), worker.appNamed("far")]).toEqual(["Far", "far"]);
});

test("a router knows a region as soon as its map has it", () => {
  const { view } = fleet.addRouter();
  fleet.addRegion("syd", 1);
  expect([...view.regions.keys()]).toEqual(["iad", "fra", "syd"]);
});
