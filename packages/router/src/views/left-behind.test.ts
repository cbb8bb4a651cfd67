/** A worker that has missed a restore serves the restored lists as soon as any peer can lend them. */
import { must } from "@patina/base";
import { defaultLinkConfig, defaultViewConfig, type View } from "@patina/view";
import { beforeEach, describe, expect, test } from "vitest";
import { idsOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

const BORROWED_MS = defaultViewConfig.borrowAfterMs + 1500;
const REDIALED_MS = defaultLinkConfig.redialMaxMs + 1500;
const DAY_MS = 86_400_000;
const REVERTED = { generation: 1, class: "serving", machines: [{ id: "bad", address: "10.0.0.1:80" }] } as const;

describe.each([0, 3])("with %i routers", (routers) => {
  let fleet: SmallFleet;
  let worker: View;
  let first: RegionAgent;
  let second: RegionAgent;

  async function listedAfter(ms: number): Promise<string | undefined> {
    worker.subscribeAndRead("web", "endpoints");
    await fleet.clock.run(ms);
    return idsOf(worker.subscribeAndRead("web", "endpoints"))?.join();
  }

  function ageMs(): number {
    return worker.subscribeAndRead("web", "endpoints").ageMs(fleet.clock.monotonicMs());
  }

  function setPeers(state: Partial<RegionAgent>): void {
    for (const peer of [first, second]) Object.assign(peer, state);
  }

  /** Replaces the worker's agent, as after a failed attempt to switch. */
  function reopen(): void {
    const previous = fleet.workerSources.pop();
    const handover = previous?.borrowed.handOver();
    previous?.close();
    const replica = { replyOf: (app: string) => ({ app, part: REVERTED }), isStandalone: () => routers === 0 };
    worker = fleet.addWorker("iad", {}, undefined, replica, handover);
  }

  beforeEach(() => {
    fleet = new SmallFleet();
    const peers = fleet.addRegion("iad", 2);
    [first, second] = [must(peers[0], "a peer"), must(peers[1], "a peer")];
    setPeers({ generation: 2 });
    for (let i = 0; i < routers; i++) fleet.addRouter();
    fleet.place("iad", "web", "restored");
    fleet.areWorkersLeftBehind = true;
    fleet.workersCutOffSinceMs = fleet.clock.monotonicMs() - 1;
    reopen();
  });

  test.each<[string, () => void]>([
    ["its peers are current", () => undefined],
    ["its peers are stale", () => setPeers({ staleSinceMs: -1 })],
    ["one peer is frozen", () => fleet.set("frozen", "iad-1")],
    ["the routers are down", () => fleet.set("down", ...fleet.routers.map((_, i) => `router-${i + 1}`))],
    ["the routers are frozen", () => fleet.set("frozen", ...fleet.routers.map((_, i) => `router-${i + 1}`))],
  ])("its first lookup waits for a lender if %s", async (_, fault) => {
    fault();
    expect(idsOf(await fleet.seen(worker, "web", "own"))).toEqual(["restored"]);
  });

  test("without a lender, it answers from its replica after a short wait", async () => {
    fleet.set("down", "iad-1", "iad-2");
    expect(idsOf(await fleet.seen(worker, "web", "own"))).toEqual(["bad"]);
    expect(fleet.clock.monotonicMs() - must(fleet.workersCutOffSinceMs, "a start")).toBeLessThan(4000);
  });

  test("each next agent of its process keeps the restored lists, also without a lender", async () => {
    expect(await listedAfter(BORROWED_MS)).toBe("restored");
    setPeers({ state: "down", generation: 1, ownRows: { web: REVERTED.machines } });
    await fleet.clock.run(5000);
    reopen();
    reopen();
    expect(idsOf(await fleet.seen(worker, "web", "own"))).toEqual(["restored"]);
    expect(ageMs()).toBeGreaterThanOrEqual(5000);
    setPeers({ state: "running" });
    expect(await listedAfter(20_000)).toBe("restored");
    setPeers({ generation: 2, ownRows: {} });
    fleet.place("iad", "web", "deployed");
    expect(await listedAfter(REDIALED_MS)).toBe("deployed");
  });

  test("it never returns to its replica when its lenders fail", async () => {
    expect(await listedAfter(BORROWED_MS)).toBe("restored");
    fleet.set("down", "iad-1", "iad-2");
    expect(await listedAfter(2 * defaultViewConfig.borrowedKeepMs)).toBe("restored");
  });

  test("it follows a stale peer, and reports that peer's lag until it has caught up", async () => {
    setPeers({ staleSinceMs: fleet.clock.monotonicMs() });
    expect(await listedAfter(BORROWED_MS + REDIALED_MS)).toBe("restored");
    expect(ageMs()).toBeGreaterThanOrEqual(BORROWED_MS);
    fleet.place("iad", "web", "deployed");
    expect(await listedAfter(100)).toBe("deployed");
    fleet.place("iad", "api", "unseen");
    expect(idsOf(await fleet.seen(worker, "api", "endpoints"))).toEqual(["unseen"]);
    expect((await fleet.seen(worker, "typo", "endpoints")).placement.result).toBe("unknown");
    setPeers({ staleSinceMs: undefined });
    expect(await listedAfter(REDIALED_MS)).toBe("deployed");
    expect(ageMs()).toBeLessThan(1500);
  });

  test.each<[string, Partial<RegionAgent>]>([
    ["peers of 0.7.0 are taking turns", { restore: { settling: true } }],
    ["its peers are catching up", { isBehind: true }],
    ["its peers are in a minority", { isCutOff: true }],
    ["its peers have missed the restore too", { generation: 1 }],
  ])("it takes no stale list while %s", async (_, state) => {
    setPeers({ staleSinceMs: 0, ...state });
    expect(await listedAfter(60_000)).toBe("bad");
    setPeers({ restore: {}, isBehind: false, isCutOff: false, generation: 2 });
    fleet.place("iad", "web", "restored");
    // The link tries one other agent every two seconds, and refuses a peer's first stale response.
    expect(await listedAfter(state.restore === undefined ? 3 * REDIALED_MS : REDIALED_MS)).toBe("restored");
  });

  test.each(["it catches up", "the other lender stays away"])(
    "a stale peer replaces the restored list of another lender only once %s",
    async (end) => {
      second.staleSinceMs = -DAY_MS;
      expect(await listedAfter(BORROWED_MS)).toBe("restored");
      first.state = "down";
      fleet.place("iad", "web", "from-second");
      expect(await listedAfter(25_000)).toBe("restored");
      // For an app that has no such list, it is better than the replica. Without routers, the first peer may be back.
      fleet.place("iad", "api", "unseen");
      expect(idsOf(await fleet.seen(worker, "api", "endpoints"))).toEqual([routers > 0 ? "unseen" : "bad"]);
      if (end === "it catches up") second.staleSinceMs = fleet.clock.monotonicMs();
      expect(await listedAfter(end === "it catches up" ? REDIALED_MS : 15_000)).toBe("from-second");
      expect(idsOf(worker.subscribeAndRead("api", "endpoints"))).toEqual(["unseen"]);
    },
  );

  test("an unchanged app's age follows the lag of its lender, in both directions", async () => {
    setPeers({ staleSinceMs: fleet.clock.monotonicMs() });
    expect(await listedAfter(60_000)).toBe("restored");
    setPeers({ staleSinceMs: fleet.clock.monotonicMs() - 4000 });
    await listedAfter(2000);
    expect(ageMs()).toBeLessThan(15_000);
    setPeers({ staleSinceMs: -DAY_MS });
    await listedAfter(2000);
    expect(ageMs()).toBeGreaterThan(DAY_MS);
  });

  test.each<[string, Partial<RegionAgent>]>([
    ["is current", {}],
    ["lags less", { staleSinceMs: 0 }],
    ["has a later restore", { staleSinceMs: -DAY_MS, generation: 3 }],
  ])("a stale peer lends nothing while another %s", async (_, state) => {
    first.staleSinceMs = -DAY_MS;
    Object.assign(second, state);
    expect(await listedAfter(60_000)).toBe("restored");
    // A router reads from the stale peer for its own purposes, but relays none of that.
    if (routers === 0) expect(first.sent.join()).not.toContain("restored");
    fleet.set("down", "iad-1");
    fleet.place("iad", "web", "deployed");
    expect(await listedAfter(100)).toBe("deployed");
  });

  test("a stale peer's empty list proves no app absent while the worker moves to a current one", async () => {
    first.staleSinceMs = -DAY_MS;
    second.state = "down";
    fleet.place("iad", "web");
    await fleet.clock.run(BORROWED_MS + REDIALED_MS);
    first.ownRows = { web: [] }; // The stale peer misses the deploy.
    fleet.place("iad", "web", "deployed");
    Object.assign(second, { state: "running", line: { delayMs: 300, charsPerMs: 1000 } });
    const results = new Set<string>();
    for (let ms = 0; ms < 10_000; ms += 20) {
      await fleet.clock.run(20);
      results.add(worker.subscribeAndRead("web", "endpoints").placement.result);
    }
    expect([...results]).toEqual(["unknown", "found"]);
  });

  test.each([3000, 60_000])("it follows a peer that reports a lag of %i ms after lending", async (lagMs) => {
    expect(await listedAfter(BORROWED_MS)).toBe("restored");
    setPeers({ staleSinceMs: fleet.clock.monotonicMs() - lagMs });
    await fleet.clock.run(2 * REDIALED_MS);
    fleet.place("iad", "api", "unseen");
    expect(idsOf(await fleet.seen(worker, "api", "endpoints"))).toEqual(["unseen"]);
  });

  test("it keeps a restored list while routers relay an agent that has yet to notice the restore", async () => {
    first.staleSinceMs = 0;
    Object.assign(second, { state: "down", generation: 1, ownRows: { web: REVERTED.machines } });
    expect(await listedAfter(BORROWED_MS + 2 * REDIALED_MS)).toBe("restored");
    second.state = "running";
    // A router that has lost the restored agent for long enough gives its generation up.
    for (const i of fleet.routers.keys()) fleet.refused.add(`router-${i + 1}>iad-1`);
    const lists = new Set<string | undefined>();
    for (let ms = 0; ms < 60_000; ms += 50) lists.add(await listedAfter(50));
    expect([...lists]).toEqual(["restored"]);
    expect(ageMs()).toBeGreaterThanOrEqual(50_000);
    fleet.place("iad", "web", "deployed");
    Object.assign(second, { generation: 2, ownRows: {} });
    expect(await listedAfter(20_000)).toBe("deployed");
    expect(ageMs()).toBeLessThan(1500);
  });

  // Routers accept such a region only once `region readmit` has given it a later generation.
  const recreated = routers === 0 ? [1, 2] : [4];
  test.each(recreated)("it follows generation %i once the borrowed generation 3 is lost", async (generation) => {
    setPeers({ generation: 3, staleSinceMs: 0, restore: { settling: true } });
    await fleet.clock.run(BORROWED_MS + REDIALED_MS);
    setPeers({ staleSinceMs: undefined, restore: {} });
    expect(await listedAfter(20_000)).toBe("restored");
    fleet.set("down", "iad-1", "iad-2");
    await fleet.clock.run(60_000);
    second.state = "running"; // This peer has not lent, so its last response was the one from its settling.
    setPeers({ generation });
    fleet.place("iad", "web", "recreated");
    expect(await listedAfter(20_000)).toBe(generation < 3 ? "restored" : "recreated");
    expect(await listedAfter(20_000)).toBe("recreated");
    fleet.place("iad", "web", "deployed");
    expect(await listedAfter(100)).toBe("deployed");
  });

  test("it borrows through a router if it cannot reach its peers", async () => {
    fleet.addRouter();
    for (const api of ["iad-1", "iad-2"]) fleet.refused.add(`worker>${api}`);
    setPeers({ staleSinceMs: 0 });
    expect(await listedAfter(60_000)).toBe("bad");
    setPeers({ staleSinceMs: undefined });
    expect(await listedAfter(REDIALED_MS)).toBe("restored");
    // It stays connected, and so misses none of the moments in which the region is current.
    for (const id of ["v1", "v2", "v3", "v4"]) {
      setPeers({ staleSinceMs: fleet.clock.monotonicMs() });
      await fleet.clock.run(7300);
      setPeers({ staleSinceMs: undefined });
      fleet.place("iad", "web", id);
      expect(await listedAfter(1200)).toBe(id);
    }
  });
});

// The dial budget spreads the first attempt at each peer over minutes. The two waits end at different peers' turns.
test.each([300_000, 400_000])("among many peers that are stale for %i ms, a router need not wait", async (staleMs) => {
  const fleet = new SmallFleet();
  const peers = fleet.addRegion("iad", 30);
  for (const peer of peers) Object.assign(peer, { generation: 2, staleSinceMs: 0 });
  const router = fleet.addRouter();
  fleet.place("iad", "web", "restored");
  fleet.areWorkersLeftBehind = true;
  fleet.workersCutOffSinceMs = fleet.clock.monotonicMs() - 1;
  const worker = fleet.addWorker("iad", {}, undefined, { replyOf: (app) => ({ app, part: REVERTED }) });
  await fleet.seen(worker, "web", "endpoints");
  await fleet.clock.run(staleMs);
  expect(idsOf(worker.subscribeAndRead("web", "endpoints"))).toEqual(["restored"]);

  // Only the router can reach the peer that recovers.
  const recovered = must(peers.at(-1), "a peer");
  fleet.refused.add("worker>iad-30");
  Object.assign(recovered, { staleSinceMs: undefined, ownRows: { web: [{ id: "new", address: "10.0.0.1:80" }] } });
  recovered.feed.changed("web");
  const isRelayed = async (): Promise<boolean> =>
    idsOf(await fleet.seen(router.view, "web", "endpoints"))?.[0] === "new";
  for (let ms = 0; ms < 300_000 && !(await isRelayed()); ms += 100) await fleet.clock.run(100);
  await fleet.clock.run(2 * REDIALED_MS);
  expect(idsOf(worker.subscribeAndRead("web", "endpoints"))).toEqual(["new"]);
});
