/** A stale worker that knows no router borrows its region's apps from a current peer, and from no other. */
import { must } from "@patina/base";
import { defaultViewConfig, type View } from "@patina/view";
import { beforeEach, describe, expect, test } from "vitest";
import { idsOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

const BORROWED_MS = defaultViewConfig.borrowAfterMs + 1500;
const OLD = { generation: 1, class: "serving", machines: [{ id: "old", address: "10.0.0.1:80" }] } as const;

let fleet: SmallFleet;
let worker: View;
let first: RegionAgent;
let second: RegionAgent;

async function listedAfter(ms: number): Promise<string | undefined> {
  await fleet.clock.run(ms);
  return idsOf(worker.subscribeAndRead("web", "endpoints"))?.join();
}

beforeEach(async () => {
  fleet = new SmallFleet();
  const peers = fleet.addRegion("iad", 2);
  [first, second] = [must(peers[0], "a peer"), must(peers[1], "a peer")];
  fleet.place("iad", "web", "new");
  fleet.workersCutOffSinceMs = fleet.clock.monotonicMs() - 1;
  worker = fleet.addWorker("iad", {}, undefined, {
    replyOf: (app) => ({ app, part: app === "web" ? OLD : { ...OLD, class: null, machines: [] } }),
    isStandalone: () => true,
    isFrozen: () => true,
  });
  await fleet.seen(worker, "web", "endpoints");
});

test("it follows a peer's changes with a true age, and returns to its own replica", async () => {
  expect(await listedAfter(BORROWED_MS)).toBe("new");
  expect(worker.subscribeAndRead("web", "endpoints").ageMs(fleet.clock.monotonicMs())).toBeLessThan(1000);
  fleet.place("iad", "web", "newer");
  expect(await listedAfter(100)).toBe("newer");
  fleet.workersCutOffSinceMs = undefined;
  expect(await listedAfter(1000)).toBe("old");
});

test("the first lookup finds an app that its replica has never had, and denies none", async () => {
  await fleet.clock.run(BORROWED_MS);
  fleet.place("iad", "api", "unseen");
  expect(idsOf(await fleet.seen(worker, "api", "endpoints"))).toEqual(["unseen"]);
  expect((await fleet.seen(worker, "typo", "endpoints")).placement.result).toBe("unknown");
});

test("it calls an app absent only while its lender confirms that the fleet has no other region", async () => {
  const resultAfter = async (ms: number): Promise<string> => {
    await fleet.clock.run(ms);
    return worker.subscribeAndRead("web", "endpoints").placement.result;
  };
  fleet.place("iad", "web");
  // The lender may have learned of routers that this worker has missed.
  expect(await resultAfter(BORROWED_MS)).toBe("unknown");
  first.isWholeFleet = true;
  expect(await resultAfter(1500)).toBe("absent");
  first.isWholeFleet = false;
  expect(await resultAfter(1500)).toBe("unknown");
  first.isWholeFleet = true;
  expect(await resultAfter(1500)).toBe("absent");
  fleet.set("down", "iad-1", "iad-2");
  expect(await resultAfter(3000)).toBe("unknown");
});

test("it connects sparingly while 40 peers are stale too, and still finds them once they recover", async () => {
  const peers = fleet.addRegion("fra", 40);
  fleet.place("fra", "web", "new");
  for (const peer of peers) peer.staleSinceMs = fleet.clock.monotonicMs() - 1;
  worker = fleet.addWorker("fra", {}, undefined, { replyOf: (app) => ({ app, part: OLD }), isStandalone: () => true });
  await fleet.seen(worker, "web", "endpoints");
  expect(await listedAfter(60_000)).toBe("old");
  // Each connection to a stale peer ends with its first answer.
  const connections = peers.flatMap(({ sent }) => sent).filter((line) => line.startsWith('{"answered"')).length;
  expect(connections).toBeGreaterThan(0);
  expect(connections).toBeLessThan(15);
  for (const peer of peers) peer.staleSinceMs = undefined;
  expect(await listedAfter(12_000)).toBe("new");
});

test("it confirms a drain only while its lists come from a current peer that has the drain", async () => {
  const { borrowed } = must(fleet.workerSources[0], "the worker");
  for (const peer of [first, second]) peer.excluded = ["drained"];
  expect(borrowed.hasDrainOf("drained")).toBe(false);
  await fleet.clock.run(BORROWED_MS);
  expect([borrowed.hasDrainOf("drained"), borrowed.hasDrainOf("other")]).toEqual([true, false]);
  fleet.set("down", "iad-1", "iad-2");
  await fleet.clock.run(BORROWED_MS);
  expect(borrowed.hasDrainOf("drained")).toBe(false);
});

test("it moves to the fleet's first router", async () => {
  await fleet.clock.run(BORROWED_MS);
  fleet.addRouter();
  for (const api of ["iad-1", "iad-2"]) fleet.refused.add(`worker>${api}`);
  fleet.place("iad", "web", "newer");
  expect(await listedAfter(3000)).toBe("newer");
});

describe.each<[string, Partial<RegionAgent>]>([
  ["is stale", { staleSinceMs: 0 }],
  ["is catching up", { isBehind: true }],
  ["is in a minority", { isCutOff: true }],
  ["has an earlier generation", { generation: 0 }],
  ["has a later generation", { generation: 2 }],
  ["is frozen", { state: "frozen" }],
])("a peer that %s", (_, fault) => {
  test("lends nothing", async () => {
    for (const peer of [first, second]) Object.assign(peer, fault);
    expect(await listedAfter(60_000)).toBe("old");
  });

  test("is left for a current one", async () => {
    await fleet.clock.run(BORROWED_MS);
    Object.assign(first, fault);
    await fleet.clock.run(2000);
    fleet.place("iad", "web", "newer");
    expect(await listedAfter(100)).toBe("newer");
    expect(second.sent.join()).toContain("newer");
  });

  test("does not replace the list of a lender that has stopped", async () => {
    Object.assign(second, fault);
    expect(await listedAfter(BORROWED_MS)).toBe("new");
    first.state = "down";
    fleet.place("iad", "web", "wrong");
    expect(await listedAfter(60_000)).toBe("new");
    expect(worker.subscribeAndRead("web", "endpoints").ageMs(fleet.clock.monotonicMs())).toBeGreaterThanOrEqual(60_000);
  });
});
