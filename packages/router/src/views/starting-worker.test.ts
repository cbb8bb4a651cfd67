/** A worker that is catching up after its start serves a peer's lists, and its own only if no peer has better ones. */
import { must } from "@patina/base";
import type { View } from "@patina/view";
import { beforeEach, expect, test } from "vitest";
import { idsOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

const OLD = { generation: 1, class: "serving", machines: [{ id: "old", address: "10.0.0.1:80" }] } as const;

let fleet: SmallFleet;
let peer: RegionAgent;
let catchUpMs: number;

beforeEach(() => {
  fleet = new SmallFleet();
  peer = must(fleet.addRegion("iad", 1)[0], "a peer");
  fleet.place("iad", "web", "new");
  catchUpMs = 60_000;
});

function startWorker(hasWritten = (): boolean => false): View {
  return fleet.addWorker("iad", {}, undefined, {
    replyOf: (app) => ({ app, part: OLD }),
    catchUpMs: () => catchUpMs,
    hasWritten,
  });
}

/** Returns the machines of the worker's first lookup, and how long it took. */
async function firstLookup(worker: View): Promise<[string | undefined, number]> {
  const beganMs = fleet.clock.monotonicMs();
  const snapshot = await fleet.seen(worker, "web", "own");
  return [idsOf(snapshot)?.join(), fleet.clock.monotonicMs() - beganMs];
}

const below = (limitMs: number): unknown => expect.toSatisfy((ms: number) => ms < limitMs);

test("its first lookup has the peer's list, and it returns to its replica once it has caught up", async () => {
  const worker = startWorker();
  expect(await firstLookup(worker)).toEqual(["new", below(100)]);
  catchUpMs = 0;
  await fleet.clock.run(1000);
  expect(idsOf(worker.subscribeAndRead("web", "own"))).toEqual(["old"]);
});

test("a frozen router does not delay it", async () => {
  fleet.addRouter();
  fleet.set("frozen", "router-1");
  expect(await firstLookup(startWorker())).toEqual(["new", below(100)]);
});

test("it adds what it has written since its start", async () => {
  const [machines] = await firstLookup(startWorker((...[, id]: unknown[]) => id === "old"));
  expect(machines?.split(",").sort()).toEqual(["new", "old"]);
});

test.each<[string, Partial<RegionAgent>, number]>([
  ["is down", { state: "down" }, 100],
  ["is catching up too", { isBehind: true }, 100],
  ["is frozen", { state: "frozen" }, 2600],
  ["stays stale", { staleSinceMs: 0 }, 2600],
])("if its peer %s, it serves its own list", async (_, fault, withinMs) => {
  Object.assign(peer, fault);
  expect(await firstLookup(startWorker())).toEqual(["old", below(withinMs)]);
});

test("it waits for a lone survivor, which is cut off only until it hears of this worker", async () => {
  peer.isCutOff = true;
  fleet.clock.after(300, () => (peer.isCutOff = false));
  expect(await firstLookup(startWorker())).toEqual(["new", below(2000)]);
});
