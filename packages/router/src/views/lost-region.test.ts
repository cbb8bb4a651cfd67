/** When a region counts as lost, and where its machines stand then. The worker is in `fra`, which is nearer to `iad` than to `syd`. */
import { must } from "@patina/base";
import type { AppSnapshot, View } from "@patina/view";
import { beforeEach, expect, test } from "vitest";
import type { Router } from "../lookups/router.ts";
import { listed, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

const LONGITUDES = { fra: 0, iad: 40, syd: 140 };
const LIVE = ["i passing", "s passing"];
const LOST = ["s passing", "i critical"];
const RETURNING = ["s passing", "i passing"];
let fleet: SmallFleet;
let router: Router;
let worker: View;
let iad: RegionAgent;
let isRouterCutOff: boolean;

beforeEach(async () => {
  fleet = new SmallFleet();
  isRouterCutOff = false;
  for (const [region, lon] of Object.entries(LONGITUDES)) {
    const [agent] = fleet.addRegion(region, 1);
    const state = Object.assign(must(fleet.regions.get(region), "a region"), { location: { lat: 0, lon } });
    let beatMs = 0;
    // The router reads the heartbeat several times a second, so it stops when the region's agent does.
    const get = (): number =>
      (beatMs = agent?.state === "running" && !isRouterCutOff ? fleet.clock.now().wallMs : beatMs);
    Object.defineProperty(state, "heartbeatMs", { get });
    if (region === "iad") iad = must(agent, "an agent");
  }
  fleet.place("iad", "web", "i");
  fleet.place("syd", "web", "s");
  fleet.place("iad", "alone", "a");
  router = fleet.addRouter({}, {}, () => ({ isStale: isRouterCutOff }));
  worker = fleet.addWorker("fra");
  for (const app of ["web", "alone"]) await fleet.seen(worker, app);
  await fleet.clock.run(1000);
});

const listOf = ({ placement }: Pick<AppSnapshot, "placement">) =>
  listed({ placement }).endpoints?.map((it) => `${it.id} ${it.health}`);

async function after(seconds: number, app = "web"): Promise<string[] | undefined> {
  await fleet.clock.run(seconds * 1000);
  return listOf(worker.subscribeAndRead(app));
}

test.each(["frozen", "down"] as const)(
  "a region that is %s goes last after ten seconds, and first after a minute of contact",
  async (state) => {
    iad.state = state;
    expect([await after(9), await after(2)]).toEqual([LIVE, LOST]);
    expect(listOf(router.view.subscribeAndRead("web"))).toEqual(LOST);
    expect(listOf({ placement: await fleet.resolve(router, "web", { near: "iad" }) })).toEqual(LOST);
    expect(await after(0, "alone")).toEqual(["a passing"]);
    iad.state = "running";
    expect([await after(3), await after(55), await after(6)]).toEqual([RETURNING, RETURNING, LIVE]);
  },
);

test("a link that is down for 15 of every 20 seconds moves the traffic once", async () => {
  const firsts: (string | undefined)[] = [];
  for (let second = 0; second < 200; second++) {
    iad.state = second % 20 < 15 ? "frozen" : "running";
    firsts.push((await after(1))?.[0]);
  }
  expect(firsts.filter((first, at) => first !== firsts[at - 1])).toEqual(["i passing", "s passing"]);
});

test("a router that alone could not reach a region does not hold that against it", async () => {
  fleet.refused.add("router-1>iad-1");
  expect(await after(30)).toEqual(LOST);
  fleet.refused.clear();
  expect(await after(3)).toEqual(LIVE);
});

test("a router that was cut off from everything holds that against no region, whichever it reaches first", async () => {
  isRouterCutOff = true;
  for (const region of Object.keys(LONGITUDES)) fleet.refused.add(`router-1>${region}-1`);
  await after(30);
  fleet.refused.delete("router-1>syd-1");
  await after(6);
  fleet.refused.clear();
  isRouterCutOff = false;
  expect(await after(3)).toEqual(LIVE);
});

test("a router that still heard the region beside it, but no other router, holds its cut against no region", async () => {
  isRouterCutOff = true;
  fleet.refused.add("router-1>iad-1");
  await after(30);
  fleet.refused.clear();
  isRouterCutOff = false;
  expect(await after(3)).toEqual(LIVE);
});

test("a link that keeps failing at one router is excused only once", async () => {
  const firsts: (string | undefined)[] = [];
  for (let second = 0; second < 200; second++) {
    if (second % 20 < 15) fleet.refused.add("router-1>iad-1");
    else fleet.refused.clear();
    firsts.push((await after(1))?.[0]);
  }
  expect(firsts.filter((first, at) => first !== firsts[at - 1])).toEqual([...LIVE, ...LIVE]);
});

test.each([
  ["uses it", false, LIVE],
  ["counts its region as lost if no peer answers on any port", true, LOST],
])("a cut-off worker that borrows a current list of its region %s", async (_, reachesNoPeer, list) => {
  const listeners: ((app: undefined) => void)[] = [];
  worker = fleet.addWorker("iad", {}, undefined, {
    reachesNoPeer: () => reachesNoPeer,
    onChanged: (listener) => void listeners.push(listener),
  });
  await fleet.seen(worker, "web");
  fleet.workersCutOffSinceMs = fleet.clock.monotonicMs() - 1;
  for (const listener of listeners) listener(undefined);
  for (let second = 0; second < 9; second++) expect(await after(1)).toEqual(LIVE);
  for (const seconds of [2, 60]) expect(await after(seconds)).toEqual(list);
});

test("a returning region comes before a nearer one that is still lost", async () => {
  fleet.set("down", "iad-1", "syd-1");
  expect(await after(15)).toEqual(LIVE);
  fleet.set("running", "syd-1");
  expect(await after(3)).toEqual(LOST);
});

test("an agent that hears less than half of its region does not keep it first", async () => {
  iad.isCutOff = true;
  expect([await after(9), await after(2)]).toEqual([LIVE, LOST]);
});

test("a minority that routers witness is not lost, and looks returning to earlier releases", async () => {
  Object.assign(iad, { isCutOff: true, isWitnessed: true });
  expect(await after(30)).toEqual(LIVE);
  expect(worker.subscribeAndRead("web").placement.regions[0]).toMatchObject({
    region: "iad",
    contact: "returning",
    minority: true,
  });
  iad.isWitnessed = false;
  expect(await after(12)).toEqual(LOST);
});

test("an agent that has not caught up does not end the loss", async () => {
  iad.state = "down";
  await after(15);
  Object.assign(iad, { state: "running", isBehind: true });
  expect(await after(90)).toEqual(LOST);
});

test("a router that has stood still loses no region", async () => {
  fleet.clock.skip(60_000);
  expect([await after(0.5), await after(5)]).toEqual([LIVE, LIVE]);
});

test("a region that a router hears for the first time is live at once", async () => {
  iad.state = "down";
  const second = fleet.addRouter();
  await after(30);
  iad.state = "running";
  await after(6);
  expect(listOf({ placement: await fleet.resolve(second, "web", { near: "fra" }) })).toEqual(LIVE);
});

test("a worker keeps the verdict without routers, and a new router does not clear it unheard", async () => {
  iad.state = "frozen";
  await after(15);
  fleet.set("down", "router-1");
  expect(await after(120)).toEqual(LOST);
  fleet.addRouter();
  for (let second = 0; second < 20; second++) expect(await after(1)).toEqual(LOST);
});

test("routers that return after a quarter of an hour, and do not reach a region, erase none of its machines", async () => {
  fleet.set("down", "router-1");
  await after(5);
  fleet.clock.skip(900_000);
  expect(await after(5)).toEqual(LIVE);
  iad.state = "frozen";
  fleet.addRouter();
  for (let second = 0; second < 15; second++) expect(await after(1, "alone")).toEqual(["a passing"]);
  expect(await after(0)).toEqual(LOST);
});

test("a worker's own region is lost only while it hears a router, but not its region", async () => {
  worker = fleet.addWorker("iad");
  fleet.refused.add("router-1>iad-1");
  await fleet.seen(worker, "web");
  expect(await after(15)).toEqual(LIVE);
  fleet.workersCutOffSinceMs = fleet.clock.monotonicMs();
  fleet.place("iad", "web", "i");
  expect([await after(9), await after(2)]).toEqual([LIVE, LOST]);
  fleet.set("down", "router-1");
  expect(await after(5)).toEqual(LIVE);
});

test("of two lost regions, the one that was heard much later keeps the traffic", async () => {
  iad.state = "frozen";
  await after(60);
  fleet.set("frozen", "syd-1");
  expect(await after(15)).toEqual(LOST);
});

test("a worker leaves a router whose own link is broken before any traffic moves", async () => {
  fleet.addRouter();
  await after(2);
  fleet.refused.add("router-1>iad-1");
  for (let step = 0; step < 60; step++) expect(await after(0.25)).toEqual(LIVE);
});
