/** What lookups say about an app that is unknown only because a region or a router is switching to restored data. */
import { must } from "@patina/base";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { callerList } from "@patina/placement";
import { defaultViewConfig, type View } from "@patina/view";
import { beforeEach, expect, test } from "vitest";
import type { RouterMap } from "../lookups/region-links.ts";
import { idsOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

let fleet: SmallFleet;
let iad: RegionAgent;

beforeEach(() => {
  fleet = new SmallFleet();
  iad = must(fleet.addRegion("iad", 1)[0], "an agent");
  for (const region of ["fra", "syd", "ams"]) fleet.addRegion(region, 1);
  fleet.place("iad", "web", "i");
});

/** The agent's connections are refused once, which closes them, and new ones then wait. */
async function beginSwitch(api: string): Promise<void> {
  fleet.set("down", api);
  const links = [
    ...fleet.routers.flatMap((it) => [...it.links.all().values()]),
    ...fleet.workerSources.map((it) => it.link),
  ];
  const open = links.filter(({ peers }) => peers.primary?.api === api);
  for (const link of open) link.fetchOrPing(undefined, () => undefined);
  while (open.some(({ peers }) => peers.primary !== undefined)) await fleet.clock.run(1);
  fleet.set("frozen", api);
  await fleet.clock.run(10);
}

async function lookUp(view: View, app: string): Promise<{ result: string; seconds: number }> {
  const beganMs = fleet.clock.monotonicMs();
  const { result } = callerList(await fleet.seen(view, app), {}, { rules });
  return { result, seconds: Math.round((fleet.clock.monotonicMs() - beganMs) / 1000) };
}

async function connectedWorker(): Promise<View> {
  fleet.addRouter();
  const worker = fleet.addWorker("fra");
  for (const app of ["web", "nowhere"]) await fleet.seen(worker, app);
  return worker;
}

test("while the routers switch, a worker serves the apps that it knows, and other lookups wait", async () => {
  const worker = await connectedWorker();
  await beginSwitch("router-1");
  fleet.clock.after(2000, () => fleet.set("running", "router-1"));
  expect(await lookUp(worker, "web")).toEqual({ result: "found", seconds: 0 });
  expect(await lookUp(worker, "nowhere")).toEqual({ result: "absent", seconds: 2 });
});

test("the wait has a limit", async () => {
  const worker = await connectedWorker();
  await beginSwitch("router-1");
  expect(await lookUp(worker, "nowhere")).toEqual({
    result: "unknown",
    seconds: defaultViewConfig.switchWaitMs / 1000,
  });
});

test.each(["down", "frozen"] as const)("no lookup waits for a router that is %s", async (state) => {
  const worker = await connectedWorker();
  fleet.set(state, "router-1");
  await fleet.clock.run(state === "down" ? 1100 : 3000);
  expect(await lookUp(worker, "nowhere")).toEqual({ result: "unknown", seconds: 0 });
});

test("every kind of lookup waits while a region switches and settles", async () => {
  const worker = await connectedWorker();
  const router = must(fleet.routers[0], "a router");
  await beginSwitch("iad-1");
  iad.isSettling = true;
  fleet.clock.after(1000, () => fleet.set("running", "iad-1"));
  fleet.clock.after(2000, () => {
    iad.isSettling = false;
    iad.feed.changedAll();
  });
  const results: string[] = [];
  for (const view of [router.view, worker]) view.whenLoaded("new", ({ placement }) => results.push(placement.result));
  router.resolver.resolve("new", {}, ({ placement }) => results.push(placement.result));
  await fleet.clock.run(2500);
  expect(results).toEqual(["absent", "absent", "absent"]);
});

function switchedRouter(index: () => Partial<RouterMap>, reached: readonly string[] = []): View {
  const switched = { atMs: fleet.clock.monotonicMs(), primaries: new Map(reached.map((it) => [it, `${it}-1`])) };
  return fleet.addRouter({}, {}, () => ({ complete: false, switched, ...index() })).view;
}

test("a settling router asks all regions instead of its index, if it is sure to know them all", async () => {
  fleet.unpublished.add("syd");
  fleet.place("syd", "young", "y");
  let hasAllRegions = false;
  const view = switchedRouter(() => ({ hasAllRegions }));
  expect(idsOf(await fleet.seen(view, "young"))).toEqual(["y"]);
  fleet.clock.after(1000, () => (hasAllRegions = true));
  expect(await lookUp(view, "nowhere")).toEqual({ result: "absent", seconds: 1 });
  expect((await fleet.seen(view, "web")).hasPartialMap).toBe(true);
});

test.each([
  { reached: ["iad"], result: "found", seconds: 3 },
  { reached: [], result: "unknown", seconds: 1 },
])("after its own switch, a router waits for a slow region only if it had reached it: $reached", async (it) => {
  const { reached, ...expected } = it;
  fleet.set("frozen", "iad-1");
  const view = switchedRouter(() => ({ complete: true }), reached);
  fleet.clock.after(3000, () => fleet.set("running", "iad-1"));
  expect(await lookUp(view, "web")).toEqual(expected);
});
