/** How a region's staleness reaches routers and far workers, and that it stays with that region. */
import { must } from "@patina/base";
import type { View } from "@patina/view";
import { beforeEach, describe, expect, test } from "vitest";
import type { Router } from "../lookups/router.ts";
import { idsOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

let fleet: SmallFleet;
let router: Router;
let worker: View;
let iad: RegionAgent[];

beforeEach(async () => {
  fleet = new SmallFleet();
  iad = fleet.addRegion("iad", 2);
  for (const region of ["syd", "fra"]) fleet.addRegion(region, 1);
  fleet.place("iad", "web", "i");
  fleet.place("syd", "web", "s");
  fleet.place("syd", "other", "o");
  router = fleet.addRouter();
  worker = fleet.addWorker("fra");
  for (const app of ["web", "other", "nowhere"]) await fleet.seen(worker, app);
  await fleet.clock.run(1000);
});

const ageOf = (view: View, app: string, region?: string): number =>
  view.subscribeAndRead(app).ageMs(fleet.clock.monotonicMs(), region === undefined ? undefined : [region]);

function makeStale(...agents: readonly RegionAgent[]): void {
  for (const agent of agents) agent.staleSinceMs = fleet.clock.monotonicMs();
}

test("a stale region keeps its machines and its rank for any time, with their age, and makes no app absent", async () => {
  makeStale(...iad);
  await fleet.clock.run(900_000);
  for (const view of [router.view, worker]) {
    const { complete, regions } = view.subscribeAndRead("web").placement;
    expect([complete, regions.flatMap(({ instances }) => instances).length]).toEqual([false, 2]);
    expect(regions.filter(({ contact }) => contact !== undefined)).toEqual([]);
    expect(ageOf(view, "web", "iad")).toBeGreaterThanOrEqual(900_000);
    expect(Math.max(ageOf(view, "web", "syd"), ageOf(view, "other"))).toBeLessThan(1000);
    expect(view.subscribeAndRead("nowhere").placement.result).toBe("unknown");
  }
  const live = await fleet.resolve(router, "web", { requireLive: true });
  expect([live.complete, live.regions.map(({ region }) => region)]).toEqual([false, ["syd"]]);
  expect((await fleet.resolve(router, "nowhere")).result).toBe("unknown");

  for (const agent of iad) agent.staleSinceMs = undefined;
  await fleet.clock.run(2000);
  expect([
    worker.subscribeAndRead("web").placement.complete,
    worker.subscribeAndRead("nowhere").placement.result,
  ]).toEqual([true, "absent"]);
  expect(ageOf(worker, "web")).toBeLessThan(1000);
});

test("a router leaves a stale agent for a current one", async () => {
  makeStale(must(iad[0], "an agent"));
  await fleet.clock.run(3000);
  expect(worker.subscribeAndRead("web").placement.complete).toBe(true);
  expect(ageOf(worker, "web")).toBeLessThan(1000);
});

test.each([
  { unwritable: 1, hasSwitched: true },
  { unwritable: 2, hasSwitched: false },
])("a router leaves an unwritable agent before it is stale, if it can: $unwritable of 2", async (it) => {
  for (const agent of iad.slice(0, it.unwritable)) agent.isUnwritable = true;
  await fleet.clock.run(1500);
  expect(must(iad[1], "an agent").sent.some((line) => line.includes('"app":"web"'))).toBe(it.hasSwitched);
  expect(worker.subscribeAndRead("web").placement.complete).toBe(true);
});

test("a router stays with one half of a region, although the halves name their agents in turn", async () => {
  makeStale(...iad);
  await fleet.clock.run(1000);
  const region = must(fleet.regions.get("iad"), "a region");
  for (let turn = 1; turn <= 6; turn++) {
    Object.assign(region, { apis: [`iad-${1 + (turn % 2)}`] });
    await fleet.clock.run(3000);
  }
  expect(must(iad[1], "an agent").sent.filter((line) => line.includes('"app":"web"'))).toEqual([]);
});

test("a region is asked about unknown apps while one of its members is late, since that one may publish", async () => {
  fleet.place("iad", "unpublished", "u");
  fleet.fib.set("unpublished", []);
  expect((await fleet.resolve(router, "unpublished")).result).toBe("absent");
  for (const agent of iad) agent.isUneven = true;
  await fleet.clock.run(1000);
  expect((await fleet.resolve(router, "unpublished")).result).toBe("found");
});

test("a slow link ages only its own region", async () => {
  fleet.set("frozen", "iad-1", "iad-2");
  await fleet.clock.run(1900);
  for (const view of [router.view, worker]) {
    expect(ageOf(view, "web", "iad")).toBeGreaterThanOrEqual(1900);
    expect(Math.max(ageOf(view, "web", "syd"), ageOf(view, "other"))).toBeLessThan(1000);
  }
});

test("a router stays with a current agent while the index names only a stale one", async () => {
  makeStale(must(iad[1], "an agent"));
  Object.assign(must(fleet.regions.get("iad"), "a region"), { apis: ["iad-2"] });
  await fleet.clock.run(5000);
  expect(worker.subscribeAndRead("web").placement.complete).toBe(true);
});

describe.each(["down", "frozen"] as const)("when the agent that a router reads from is %s", (state) => {
  const hasSentApp = ({ sent }: RegionAgent): boolean => sent.some((line) => line.includes('"app":"shop"'));

  /** The router reads from the first agent, and the second has been stale for 20 seconds when the first fails. */
  async function failBesideStaleAgent(agentCount: number): Promise<RegionAgent[]> {
    const ord = fleet.addRegion("ord", agentCount);
    fleet.place("ord", "shop", "o");
    await fleet.seen(worker, "shop");
    makeStale(must(ord[1], "an agent"));
    await fleet.clock.run(20_000);
    fleet.set(state, "ord-1");
    await fleet.clock.run(4000);
    return ord;
  }

  test("the router skips an agent whose replica is older than its cache", async () => {
    expect((await failBesideStaleAgent(3)).map(hasSentApp)).toEqual([true, false, true]);
    expect(ageOf(worker, "shop")).toBeLessThan(1000);
  });

  test("the router reads from that agent if no other is left, and reports the age", async () => {
    expect((await failBesideStaleAgent(2)).map(hasSentApp)).toEqual([true, true]);
    expect(ageOf(worker, "shop")).toBeGreaterThan(20_000);
  });

  test.each(["time passes", "that agent catches up", "the first agent returns"] as const)(
    "the router keeps its newer cache until %s, and reads only other apps from the stale agent",
    async (end) => {
      const [, stale] = await failBesideStaleAgent(2);
      fleet.place("ord", "shop", "from-replica");
      fleet.place("ord", "uncached", "u");
      await fleet.clock.run(20_000);
      const kept = worker.subscribeAndRead("shop");
      expect([idsOf(kept), kept.placement.complete]).toEqual([["o"], false]);
      expect(kept.placement.regions.map(({ contact }) => contact)).toEqual([undefined]);
      expect((await fleet.resolve(router, "shop")).regions).toMatchObject([{ instances: [{ id: "o" }] }]);
      expect(idsOf(await fleet.seen(worker, "uncached"))).toEqual(["u"]);

      if (end === "that agent catches up") must(stale, "an agent").staleSinceMs = undefined;
      if (end === "the first agent returns") fleet.set("running", "ord-1");
      await fleet.clock.run(end === "time passes" ? 7000 : 4000);
      expect(idsOf(worker.subscribeAndRead("shop"))).toEqual(["from-replica"]);
    },
  );
});

describe("after a restore", () => {
  async function listedAfter(ms: number, app: string): Promise<(string | undefined)[]> {
    await fleet.clock.run(ms);
    return [router.view, worker].map((view) => idsOf(view.subscribeAndRead(app))?.join());
  }

  /** Every link to the region ends, and its agents return with the restored data. */
  async function restore(state: Partial<RegionAgent>): Promise<void> {
    fleet.place("iad", "shop", "bad");
    fleet.place("iad", "leased", "running");
    for (const app of ["shop", "leased"]) await fleet.seen(worker, app);
    fleet.set("down", "iad-1", "iad-2");
    await fleet.clock.run(400);
    for (const agent of iad) Object.assign(agent, { generation: 2, ownRows: { leased: [] }, ...state });
    fleet.place("iad", "shop", "restored");
    fleet.set("running", "iad-1", "iad-2");
  }

  test("the restored lists are served at once, and an app that the region lacks stays until it has settled", async () => {
    await restore({ isSettling: true });
    Object.assign(must(fleet.regions.get("iad"), "a region"), { generation: 2 });
    expect(await listedAfter(1000, "shop")).toEqual(["restored", "restored"]);
    expect(await listedAfter(9000, "leased")).toEqual(["running", "running"]);
    expect(worker.subscribeAndRead("leased").placement.complete).toBe(false);
    for (const agent of iad) {
      agent.isSettling = false;
      agent.feed.changedAll();
    }
    await fleet.clock.run(500);
    expect(worker.subscribeAndRead("leased").placement.result).toBe("absent");
  });

  test("the old lists stay while workers of 0.7.0 refuse the writes that would repair the restored ones", async () => {
    await restore({ staleSinceMs: fleet.clock.monotonicMs() - 10_000, restore: { settling: true } });
    expect(await listedAfter(4000, "shop")).toEqual(["bad", "bad"]);
    for (const agent of iad) agent.restore = { awaited: ["iad-3"] };
    expect(await listedAfter(2000, "shop")).toEqual(["restored", "restored"]);
  });
});
