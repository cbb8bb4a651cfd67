/** A router's link to a region whose agents freeze, fail, lag and are replaced. */
import { must } from "@patina/base";
import { defaultLinkConfig, type View } from "@patina/view";
import { beforeEach, expect, test } from "vitest";
import type { Resolved } from "../lookups/resolver.ts";
import type { Router } from "../lookups/router.ts";
import { idsOf, listed, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

let fleet: SmallFleet;
let agents: RegionAgent[];
let router: Router;

beforeEach(async () => {
  fleet = new SmallFleet();
  agents = fleet.addRegion("iad", 5);
  fleet.place("iad", "web", "a");
  router = fleet.addRouter();
  await fleet.seen(router.view, "web");
});

const web = () => router.view.subscribeAndRead("web");
const agent = (n: number): RegionAgent => must(agents[n - 1], "an agent");
const isSending = (n: number): boolean => agent(n).sent.some((line) => line.startsWith('{"app"'));
const ALL = ["iad-1", "iad-2", "iad-3", "iad-4", "iad-5"];

test("a change arrives without a question, within one way's delay", async () => {
  await fleet.clock.run(100);
  fleet.place("iad", "web", "a", "b");
  await fleet.clock.run(6);
  expect(idsOf(web())).toEqual(["a", "b"]);
});

test("changes of apps that nobody follows send nothing, also after an app was dropped", async () => {
  await fleet.clock.run(1_000_000);
  for (const { sent } of agents) sent.length = 0;
  for (let n = 0; n < 1000; n++) for (const app of ["web", `other-${n}`]) fleet.place("iad", app, String(n));
  await fleet.clock.run(1000);
  expect([
    router.view.size,
    agents.flatMap(({ sent }) => sent).filter((line) => !line.startsWith('{"answered"')),
  ]).toEqual([0, []]);
});

test.each([0, 100, 200, 299])(
  "a frozen agent is left within a second and a half, %i ms into a ping's pause",
  async (ms) => {
    await fleet.clock.run(3000 + ms);
    fleet.set("frozen", "iad-1");
    fleet.place("iad", "web", "b");
    await fleet.clock.run(1500);
    expect([idsOf(web()), web().placement.complete]).toEqual([["b"], true]);
  },
);

test("a question does not wait for a frozen agent, and a short pause does not move the followed apps", async () => {
  await fleet.clock.run(5000);
  fleet.set("frozen", "iad-1");
  fleet.place("iad", "web", "b");
  const beganMs = fleet.clock.monotonicMs();
  expect(await fleet.resolve(router, "web")).toMatchObject({ regions: [{ grade: "live", instances: [{ id: "b" }] }] });
  expect(fleet.clock.monotonicMs() - beganMs).toBeLessThan(50);
  fleet.set("running", "iad-1");
  await fleet.clock.run(5000);
  expect([idsOf(web()), [1, 2, 3, 4, 5].filter(isSending)]).toEqual([["b"], [1]]);
});

test("a question brings a change that the agent has held back", async () => {
  await fleet.clock.run(100);
  fleet.place("iad", "web", "b");
  await fleet.clock.run(1);
  fleet.place("iad", "web", "c"); // The agent rests after the first change.
  expect(idsOf({ placement: await fleet.resolve(router, "web") })).toEqual(["c"]);
});

test("the last of five agents is found while the others are frozen", async () => {
  fleet.set("frozen", ...ALL.slice(0, 4));
  fleet.place("iad", "web", "b");
  await fleet.clock.run(4000);
  expect(idsOf(web())).toEqual(["b"]);
});

test("a silent region keeps its machines with their age for ten minutes, and is live again when it answers", async () => {
  fleet.set("frozen", ...ALL);
  await fleet.clock.run(60_000);
  expect(listed(web())).toMatchObject({
    complete: false,
    regions: [{ source: "kept" }],
    endpoints: [{ id: "a" }],
  });
  expect(web().ageMs(fleet.clock.monotonicMs())).toBeGreaterThan(59_000);
  await fleet.clock.run(541_000);
  expect([web().placement.regions[0]?.source, idsOf(web())]).toEqual(["index", undefined]);
  fleet.set("running", ...ALL);
  await fleet.clock.run(3000);
  expect(web().placement).toMatchObject({ complete: true, regions: [{ grade: "live" }] });
});

test("a silent region is skipped while another one answers, and asked while it is the only one", async () => {
  fleet.addRegion("fra", 1);
  for (const region of ["iad", "fra"]) fleet.place(region, "both", region);
  fleet.set("frozen", ...ALL);
  await fleet.clock.run(5000);
  const tookMs = async (app: string): Promise<number> => {
    const beganMs = fleet.clock.monotonicMs();
    expect((await fleet.resolve(router, app)).missing).toMatchObject([{ region: "iad" }]);
    return fleet.clock.monotonicMs() - beganMs;
  };
  expect([(await tookMs("both")) < 50, (await tookMs("web")) >= 1000]).toEqual([true, true]);
});

test("a region that has come back is asked at once, although its link has failed", async () => {
  fleet.place("iad", "new", "n");
  fleet.set("down", ...ALL);
  await fleet.clock.run(30_000);
  fleet.set("running", ...ALL);
  await fleet.clock.run(60);
  expect(idsOf(await fleet.seen(router.view, "new"))).toEqual(["n"]);
});

test("an agent that has not caught up counts only while no other answers", async () => {
  agent(1).isBehind = true;
  expect((await fleet.resolve(router, "web")).regions).toMatchObject([{ grade: "live" }]);
  fleet.set("down", ...ALL.slice(1));
  await fleet.clock.run(5000);
  expect((await fleet.resolve(router, "web")).regions).toMatchObject([{ grade: "stale", instances: [{}] }]);
  expect(web().placement.regions).toMatchObject([{ grade: "stale", source: "region" }]);
});

test("agents of a replaced generation are not believed, and its machines go after the handover", async () => {
  fleet.regions.set("iad", { ...must(fleet.regions.get("iad"), "iad"), generation: 2 });
  expect(await fleet.resolve(router, "web", { maxAgeMs: 60_000 })).toMatchObject({
    complete: false,
    regions: [{ source: "kept" }],
  });
  fleet.place("iad", "web", "b");
  await fleet.clock.run(defaultLinkConfig.handoverMs - 1000);
  expect(idsOf(web())).toEqual(["a"]);
  await fleet.clock.run(2000);
  expect(idsOf(web())).toBeUndefined();
  expect(await fleet.resolve(router, "web")).toMatchObject({ regions: [{ source: "index" }] });
  agent(3).generation = 2;
  await fleet.clock.run(5000);
  expect(idsOf(web())).toEqual(["b"]);
});

test.each([
  { news: "heartbeat", downMs: 500 },
  { news: "heartbeat", downMs: 60_000 },
  { news: "route", downMs: 500 },
  { news: "route", downMs: 60_000 },
])("a restored region stays listed if its $news comes before the link, after $downMs ms", async ({ news, downMs }) => {
  const worker = fleet.addWorker("fra");
  await fleet.seen(worker, "web");
  fleet.set("down", ...ALL);
  await fleet.clock.run(downMs);
  for (const at of ALL.keys()) agent(at + 1).generation = 2;
  fleet.set("running", ...ALL);
  if (news === "heartbeat") fleet.regions.set("iad", { ...must(fleet.regions.get("iad"), "iad"), generation: 2 });
  else fleet.fib.set("web", [{ region: "iad", class: "serving", generation: 2, highWater: 1n }]);
  router.source.onIndexEntriesChanged("web");
  const lists = new Set<string>();
  for (let ms = 0; ms < 5000; ms++) {
    lists.add(`${idsOf(web())?.includes("a")} ${idsOf(worker.subscribeAndRead("web"))?.includes("a")}`);
    await fleet.clock.run(1);
  }
  expect([...lists]).toEqual(["true true"]);
  expect(web().placement.regions).toContainEqual(expect.objectContaining({ region: "iad", grade: "live" }));
});

test("an agent that its region no longer names is left", async () => {
  const state = must(fleet.regions.get("iad"), "iad");
  fleet.regions.set("iad", { ...state, apis: ["iad-4"] });
  await fleet.clock.run(1000);
  fleet.place("iad", "web", "b");
  await fleet.clock.run(100);
  expect([idsOf(web()), agent(4).sent.at(-1)]).toEqual([["b"], expect.any(String)]);
});

test("a write that never arrives leaves the answer unknown, and the link working", async () => {
  const placement = await fleet.resolve(router, "nobody", { wait: { origin: "o", version: 1 } });
  expect(placement).toMatchObject({ result: "unknown", hasWaited: false });
  expect(router.links.getOrOpen("iad").failure).toBeUndefined();
});

test("a placement from the view is given again until it changes, or is too old", async () => {
  await fleet.clock.run(1000);
  const recall = () => {
    const results: Resolved[] = [];
    router.resolver.resolve("web", { maxAgeMs: 500 }, (resolved) => results.push(resolved));
    return must(results[0]?.agesAt, "a cached placement");
  };
  const agesOf = (agesAt: ReturnType<typeof recall>) => agesAt(fleet.clock.monotonicMs());
  const first = recall();
  await fleet.clock.run(5000);
  expect(agesOf(first)).toEqual([expect.any(Number)]);
  fleet.place("iad", "web", "b");
  await fleet.clock.run(50);
  const second = recall();
  fleet.set("frozen", ...ALL);
  expect([agesOf(first), agesOf(second)?.length]).toEqual([undefined, 1]);
  await fleet.clock.run(600);
  expect(agesOf(second)).toBeUndefined();
});

test("an agent that is cut off from its region is left, although it answers", async () => {
  [agent(1).isCutOff, agent(2).isCutOff] = [true, true];
  await fleet.clock.run(2000);
  expect([1, 2, 3].map(isSending)).toEqual([true, false, true]);
});

test("the link stays with its agent if all are cut off", async () => {
  for (const each of agents) each.isCutOff = true;
  await fleet.clock.run(10_000);
  expect([1, 2, 3, 4, 5].filter(isSending)).toEqual([1]);
  expect(web().ageMs(fleet.clock.monotonicMs())).toBeLessThan(400);
});

/** The link needs seconds to request so many again, since only a few are under way at once. */
async function followMany(view: View): Promise<void> {
  const apps = Array.from({ length: 3000 }, (_, n) => `app-${n}`);
  for (const app of apps) fleet.place("iad", app, "a");
  for (const app of apps) view.subscribeAndRead(app);
  await fleet.clock.run(8000);
}

test("of many followed apps, those that changed while their agent froze arrive first", async () => {
  router = fleet.addRouter({}, { resumingMax: 5 });
  await followMany(router.view);
  fleet.set("frozen", "iad-1");
  fleet.place("iad", "app-0", "b");
  await fleet.clock.run(1500);
  expect(idsOf(router.view.subscribeAndRead("app-0"))).toEqual(["b"]);
  expect(router.view.subscribeAndRead("app-1").ageMs(fleet.clock.monotonicMs())).toBeGreaterThan(1500);
});

test("a worker's ages include the time for which its router waits for apps from a new agent", async () => {
  fleet.addRegion("fra", 1);
  fleet.addRouter({}, { resumingMax: 5 });
  fleet.set("down", "router-1");
  const worker = fleet.addWorker("fra");
  await followMany(worker);
  fleet.set("frozen", "iad-1");
  await fleet.clock.run(3000);
  expect(worker.subscribeAndRead("app-1").ageMs(fleet.clock.monotonicMs())).toBeGreaterThan(1500);
  await fleet.clock.run(10_000);
  expect(worker.subscribeAndRead("app-1").ageMs(fleet.clock.monotonicMs())).toBeLessThan(1000);
});
