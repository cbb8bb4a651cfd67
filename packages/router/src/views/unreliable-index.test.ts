/** A router finds the apps that a region has failed to publish, at a bounded cost and without touching other apps. */
import { must } from "@patina/base";
import { defaultRouterConfig } from "@patina/placement";
import type { View } from "@patina/view";
import { beforeEach, expect, test } from "vitest";
import type { Router } from "../lookups/router.ts";
import { idsOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

const LIMITS = { searchedRegionsMax: 2, searchedAppsMax: 30, searchesPerSecond: 20 };
const { freshMs, searchKeepMs } = defaultRouterConfig;

let fleet: SmallFleet;
let router: Router;
let worker: View;
let iad: RegionAgent;

beforeEach(async () => {
  fleet = new SmallFleet();
  fleet.routerConfig = { ...defaultRouterConfig, ...LIMITS };
  iad = addRegion("iad");
  for (const region of ["fra", "syd"]) addRegion(region);
  for (const app of ["web", "other"]) fleet.place("fra", app, `${app}-fra`);
  router = fleet.addRouter();
  worker = fleet.addWorker("syd");
  for (const app of ["web", "other"]) await fleet.seen(worker, app);
  await fleet.clock.run(1000);
  fleet.unpublished.add("iad");
});

const addRegion = (name: string): RegionAgent => must(fleet.addRegion(name, 1)[0], "an agent");
const statesSentBy = ({ sent }: RegionAgent): number => sent.filter((line) => line.startsWith('{"app"')).length;

function changeHeartbeat(fields: object): void {
  const heartbeat = must(fleet.regions.get("iad"), "a region");
  fleet.regions.set("iad", Object.defineProperties(heartbeat, Object.getOwnPropertyDescriptors(fields)));
}

/** The machines of `web`, on which the worker, the router's view and both kinds of `/placement` have to agree. */
async function machinesOfWeb(): Promise<string | undefined> {
  const seen = [await fleet.seen(worker, "web"), await fleet.seen(router.view, "web")];
  const resolved = [await fleet.resolve(router, "web"), await fleet.resolve(router, "web", { maxAgeMs: 600_000 })];
  const [first, ...others] = [...seen, ...resolved.map((placement) => ({ placement }))].map((it) =>
    idsOf(it)?.sort().join(),
  );
  expect(others).toEqual([first, first, first]);
  return first;
}

async function subscribeToApps(count: number): Promise<void> {
  for (let n = 0; n < count; n++) {
    fleet.place("fra", `app-${n}`, `machine-${n}`);
    await fleet.seen(worker, `app-${n}`);
  }
}

test.each([
  ["one of its members lags", 0, () => (iad.isUneven = true)],
  ["its agent is stale", 0, () => (iad.staleSinceMs = fleet.clock.monotonicMs())],
  ["its heartbeats have stopped", freshMs, () => changeHeartbeat({ heartbeatMs: fleet.clock.now().wallMs })],
  ["it counts more apps than the index has", freshMs, () => changeHeartbeat({ apps: 1 })],
])("an app that is healthy elsewhere is found in a region when %s", async (_, noticedAfterMs, begin) => {
  fleet.place("iad", "web", "web-iad");
  await fleet.clock.run(3000);
  expect(await machinesOfWeb()).toBe("web-fra");
  begin();
  await fleet.clock.run(noticedAfterMs + 3000);
  expect(await machinesOfWeb()).toBe("web-fra,web-iad");
  const { missing } = await fleet.resolve(router, "web", { regions: ["fra"] });
  expect(missing.map(({ region }) => region)).toEqual(["iad"]);
});

test("a found app follows its region's changes, and stays listed while the index catches up", async () => {
  iad.isUneven = true;
  await fleet.clock.run(3000);
  for (const ids of [["web-iad"], [], ["web-iad"]]) {
    fleet.place("iad", "web", ...ids);
    await fleet.clock.run(200);
    expect(await machinesOfWeb()).toBe(["web-fra", ...ids].join());
  }
  iad.isUneven = false;
  await fleet.clock.run(10_000);
  fleet.unpublished.clear();
  for (const region of ["syd", "iad"]) {
    fleet.place(region, "web", `web-${region}`);
    expect(idsOf(router.view.subscribeAndRead("web"))).toContain("web-iad");
  }
});

test("an app that is first requested during the search is found too", async () => {
  iad.isUneven = true;
  await fleet.clock.run(3000);
  for (const region of ["fra", "iad"]) fleet.place(region, "late", region);
  await fleet.seen(worker, "late");
  await fleet.clock.run(100);
  expect(idsOf(worker.subscribeAndRead("late"))?.sort()).toEqual(["fra", "iad"]);
});

test("whatever happens to the searched region, another app is not rebuilt, delayed, incomplete or older", async () => {
  const snapshot = router.view.subscribeAndRead("other");
  const faults = [
    () => (iad.isUneven = true),
    () => (iad.staleSinceMs = fleet.clock.monotonicMs()),
    () => (iad.line = { delayMs: 700, charsPerMs: 1 }),
    () => fleet.set("frozen", "iad-1"),
    () => fleet.set("down", "iad-1"),
  ];
  for (const [n, begin] of faults.entries()) {
    begin();
    for (let ms = 0; ms < 7000; ms += 100) {
      await fleet.clock.run(100);
      expect(router.view.subscribeAndRead("other")).toBe(snapshot);
      const atWorker = worker.subscribeAndRead("other");
      expect(atWorker.placement.complete).toBe(true);
      expect(atWorker.ageMs(fleet.clock.monotonicMs())).toBeLessThan(1000);
    }
    fleet.place("fra", `new-${n}`, "machine");
    const beganMs = fleet.clock.monotonicMs();
    const placements = [(await fleet.seen(worker, `new-${n}`)).placement, await fleet.resolve(router, "other")];
    expect(placements.map(({ complete }) => complete)).toEqual([true, true]);
    expect(fleet.clock.monotonicMs() - beganMs).toBeLessThan(100);
  }
  expect(iad.sent.some((line) => line.includes('"app":"other"'))).toBe(true);
});

test("a region that lags briefly and often is asked about each app once, and not at all after it has calmed down", async () => {
  for (let turn = 0; turn < 40; turn++) {
    iad.isUneven = turn % 2 === 0;
    await fleet.clock.run(iad.isUneven ? 2500 : 10_000);
  }
  expect([statesSentBy(iad), [...router.source.searchedApps]]).toEqual([2, [["iad", 2]]]);
  await fleet.clock.run(searchKeepMs);
  fleet.place("iad", "web", "web-iad");
  await fleet.clock.run(1000);
  expect([statesSentBy(iad), [...router.source.searchedApps]]).toEqual([2, []]);
});

test("the withdrawal of an app, which the next heartbeat will count, starts no search", async () => {
  changeHeartbeat({ apps: 1 });
  await fleet.clock.run(freshMs / 2);
  expect(statesSentBy(iad)).toBe(0);
});

test("the searches keep to their limits on pace, apps and regions", async () => {
  await subscribeToApps(2 * LIMITS.searchedAppsMax);
  const agents = [iad, addRegion("ord"), addRegion("ams")];
  await fleet.clock.run(1000);
  for (const agent of agents) agent.isUneven = true;
  let before = 0;
  for (let second = 0; second < 10; second++) {
    await fleet.clock.run(1000);
    const total = agents.reduce((sum, agent) => sum + statesSentBy(agent), 0);
    expect(total - before).toBeLessThanOrEqual(LIMITS.searchesPerSecond);
    before = total;
  }
  expect(agents.map(statesSentBy).sort((a, b) => a - b)).toEqual([0, LIMITS.searchedAppsMax, LIMITS.searchedAppsMax]);
});
