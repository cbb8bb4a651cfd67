/** A worker that has missed a restore serves the restored lists as soon as any peer can lend them. */
import { must } from "@patina/base";
import { defaultLinkConfig, defaultViewConfig, type View } from "@patina/view";
import { beforeEach, describe, expect, test } from "vitest";
import { idsOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.js";

const BORROWED_MS = defaultViewConfig.borrowAfterMs + 1500;
const REDIALED_MS = defaultLinkConfig.redialMaxMs + 1500;
const REVERTED = { generation: 1, class: "serving", machines: [{ id: "bad", address: "10.0.0.1:80" }] } as const;

describe.each([0, 3])("with %i routers", (routers) => {
  let fleet: SmallFleet;
  let worker: View;
  let first: RegionAgent;
  let second: RegionAgent;

  async function listedAfter(ms: number): Promise<string | undefined> {
    await fleet.clock.run(ms);
    return idsOf(worker.subscribeAndRead("web", "endpoints"))?.join();
  }

  function setPeers(state: Partial<RegionAgent>): void {
    for (const peer of [first, second]) Object.assign(peer, state);
  }

  beforeEach(async () => {
    fleet = new SmallFleet();
    const peers = fleet.addRegion("iad", 2);
    [first, second] = [must(peers[0], "a peer"), must(peers[1], "a peer")];
    setPeers({ generation: 2 });
    for (let i = 0; i < routers; i++) fleet.addRouter();
    fleet.place("iad", "web", "restored");
    fleet.areWorkersLeftBehind = true;
    fleet.workersCutOffSinceMs = fleet.clock.monotonicMs() - 1;
    worker = fleet.addWorker("iad", {}, undefined, {
      replyOf: (app) => ({ app, part: REVERTED }),
      isStandalone: () => routers === 0,
    });
    await fleet.seen(worker, "web", "endpoints");
  });

  test("it never returns to its replica when its lenders fail", async () => {
    expect(await listedAfter(BORROWED_MS)).toBe("restored");
    fleet.set("down", "iad-1", "iad-2");
    expect(await listedAfter(2 * defaultViewConfig.borrowedKeepMs)).toBe("restored");
  });

  test("it follows a stale peer, and reports that peer's lag until it has caught up", async () => {
    setPeers({ staleSinceMs: fleet.clock.monotonicMs() });
    const ageMs = (): number => worker.subscribeAndRead("web", "endpoints").ageMs(fleet.clock.monotonicMs());
    expect(await listedAfter(BORROWED_MS)).toBe("restored");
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
    ["writers have yet to repair their rows", { restore: { settling: true } }],
    ["a worker has yet to bring its leased rows", { restore: { awaited: ["iad-3"] } }],
    ["its peers are catching up", { isBehind: true }],
    ["its peers are in a minority", { isCutOff: true }],
    ["its peers have missed the restore too", { generation: 1 }],
  ])("it takes no stale list while %s", async (_, state) => {
    setPeers({ staleSinceMs: 0, ...state });
    expect(await listedAfter(60_000)).toBe("bad");
    setPeers({ restore: {}, isBehind: false, isCutOff: false, generation: 2 });
    expect(await listedAfter(REDIALED_MS)).toBe("restored");
  });

  test("a stale peer does not replace the restored list of another lender", async () => {
    await fleet.clock.run(1000);
    second.staleSinceMs = 0;
    expect(await listedAfter(BORROWED_MS)).toBe("restored");
    first.state = "down";
    fleet.place("iad", "web", "outdated");
    expect(await listedAfter(60_000)).toBe("restored");
  });

  test("it leaves a stale peer for a current one", async () => {
    setPeers({ staleSinceMs: 0 });
    second.state = "down";
    expect(await listedAfter(BORROWED_MS)).toBe("restored");
    Object.assign(second, { state: "running", staleSinceMs: undefined });
    await fleet.clock.run(10_000);
    expect(worker.subscribeAndRead("web", "endpoints").ageMs(fleet.clock.monotonicMs())).toBeLessThan(1500);
  });

  test("it borrows through a router if it cannot reach its peers", async () => {
    fleet.addRouter();
    for (const api of ["iad-1", "iad-2"]) fleet.refused.add(`worker>${api}`);
    setPeers({ staleSinceMs: 0 });
    expect(await listedAfter(60_000)).toBe("bad");
    setPeers({ staleSinceMs: undefined });
    expect(await listedAfter(REDIALED_MS)).toBe("restored");
  });
});
