/** A worker whose copy is stale takes its region from a router that has a current one, or else from a peer. */
import { must } from "@patina/base";
import { defaultEndpointRules, listMachines, type MachineRow } from "@patina/endpoints";
import type { InstanceRow } from "@patina/placement";
import { defaultViewConfig, type RegionPart, type View, withLocalCorrections } from "@patina/view";
import { beforeEach, expect, test } from "vitest";
import { idsOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

const { borrowAfterMs, borrowedKeepMs } = defaultViewConfig;
const BORROWED_MS = borrowAfterMs + 1500;

let fleet: SmallFleet;
let worker: View;
let iad: RegionAgent[];
let setStale: (isStale: boolean) => void;

const row = (id: string, on = "other", state = "started"): InstanceRow => ({
  id,
  worker: on,
  state,
  address: "10.0.0.1:80",
});
const partOf = (machines: readonly InstanceRow[], more: Partial<RegionPart> = {}): RegionPart => {
  return { generation: 1, class: "serving", machines, hosts: { worker: {} }, ...more };
};
const listed = (app = "web"): string | undefined => idsOf(worker.subscribeAndRead(app, "own"))?.join();
const ageMs = (): number => worker.subscribeAndRead("web", "own").ageMs(fleet.clock.monotonicMs());
const relayed = (): string[] =>
  must(fleet.served.get("router-1"), "a router").sent.filter((it) => it.includes('"app"'));

const refusePeers = (): void => ["iad-1", "iad-2"].forEach((api) => fleet.refused.add(`worker>${api}`));
const isLenderPeer = (): boolean | undefined => fleet.workerSources[0]?.borrowed.isLenderPeer;

let isFrozen = false;

beforeEach(async () => {
  isFrozen = false;
  fleet = new SmallFleet();
  iad = fleet.addRegion("iad", 2);
  fleet.addRegion("fra", 1);
  fleet.place("iad", "web", "new");
  fleet.addRouter();
  const listeners: ((app: undefined) => void)[] = [];
  let staleSinceMs: number | undefined;
  setStale = (isStale) => {
    staleSinceMs = isStale ? fleet.clock.monotonicMs() - 1 : undefined;
    for (const listener of listeners) listener(undefined);
  };
  worker = fleet.addWorker("iad", {}, undefined, {
    worker: "self",
    replyOf: (app) => ({ app, part: partOf([row("old"), ...(app === "mine" ? [row("own", "self")] : [])]) }),
    hasWritten: (_app, id) => id === "own",
    isFrozen: () => isFrozen,
    staleMs: () => fleet.clock.monotonicMs() - (staleSinceMs ?? fleet.clock.monotonicMs()),
    onChanged: (listener) => void listeners.push(listener),
  });
  await fleet.seen(worker, "web", "own");
});

test("it lists the region's machines as complete and young, follows their changes, and returns to its own copy", async () => {
  setStale(true);
  await fleet.clock.run(BORROWED_MS);
  expect([listed(), worker.subscribeAndRead("web", "own").placement.complete]).toEqual(["new", true]);
  expect(ageMs()).toBeLessThan(1000);
  fleet.put("iad", "web", []);
  await fleet.clock.run(100);
  expect(worker.subscribeAndRead("web", "own").placement.result).toBe("absent");
  setStale(false);
  expect([listed(), ageMs()]).toEqual(["old", 0]);
  await fleet.clock.run(100);
  const { length } = must(fleet.served.get("router-1"), "a router").sent;
  await fleet.clock.run(5000);
  expect(fleet.served.get("router-1")?.sent).toHaveLength(length);
});

test("a first question waits for the router, also for an app that the index lacks", async () => {
  setStale(true);
  await fleet.clock.run(BORROWED_MS);
  fleet.place("fra", "api", "far");
  const routes = fleet.fib.lookup("api");
  fleet.place("iad", "api", "near");
  fleet.fib.set("api", routes);
  expect([worker.subscribeAndRead("api", "own").isPending, listed("api")]).toEqual([true, undefined]);
  expect(idsOf(await fleet.seen(worker, "api", "endpoints"))).toEqual(["near", "far"]);
  expect(listed("api")).toBe("near");
});

test("a half of a region stays with its own copy, and costs the router no app", async () => {
  setStale(true);
  await fleet.clock.run(5000); // The other half notices as late as it may.
  for (const agent of iad) agent.staleSinceMs = fleet.clock.monotonicMs() - 5000;
  for (let second = 0; second < 60; second++) {
    await fleet.clock.run(1000);
    expect(listed()).toBe("old");
  }
  expect([relayed(), fleet.routers[0]?.view.size]).toEqual([[], 0]);
  for (const agent of iad) agent.staleSinceMs = undefined;
  await fleet.clock.run(5000);
  expect(listed()).toBe("new");
});

test.each(["down", "frozen", "stale"] as const)(
  "without peers, it bridges a router that is %s with a true age, and then gives up",
  async (how) => {
    refusePeers();
    setStale(true);
    await fleet.clock.run(60_000);
    if (how === "stale") for (const agent of iad) agent.staleSinceMs = fleet.clock.monotonicMs();
    else fleet.set(how, "router-1");
    await fleet.clock.run(10_000);
    expect([listed(), worker.subscribeAndRead("web", "own").placement.complete]).toEqual(["new", false]);
    expect(ageMs()).toBeGreaterThanOrEqual(10_000);
    await fleet.clock.run(borrowedKeepMs);
    expect(listed()).toBe("old");
    expect(ageMs()).toBeGreaterThanOrEqual(70_000 + borrowedKeepMs);
  },
);

test("a worker on a full disk keeps the borrowed list for as long as no lender answers", async () => {
  refusePeers();
  isFrozen = true;
  setStale(true);
  await fleet.clock.run(60_000);
  fleet.set("down", "router-1");
  await fleet.clock.run(10 * borrowedKeepMs);
  expect([listed(), worker.subscribeAndRead("web", "own").placement.complete]).toEqual(["new", false]);
  expect(ageMs()).toBeGreaterThanOrEqual(10 * borrowedKeepMs);
});

test("it leaves its peers alone while a router relays, even a distant one", async () => {
  must(fleet.served.get("router-1"), "a router").line = { delayMs: 400, charsPerMs: 1000 };
  setStale(true);
  await fleet.clock.run(2 * BORROWED_MS);
  expect([listed(), isLenderPeer()]).toEqual(["new", false]);
});

test.each(["down", "frozen", "cut off from the region"] as const)(
  "it borrows from a peer once all four routers are %s, but only for its own region",
  async (how) => {
    while (fleet.routers.length < 4) fleet.addRouter();
    setStale(true);
    await fleet.clock.run(BORROWED_MS);
    for (const router of fleet.routers.map((_, n) => `router-${n + 1}`)) {
      if (how === "cut off from the region")
        for (const api of ["iad-1", "iad-2"]) fleet.refused.add(`${router}>${api}`);
      else fleet.set(how, router);
    }
    fleet.place("iad", "web", "newer");
    await fleet.clock.run(10_000);
    expect([listed(), isLenderPeer(), ageMs() < 1000]).toEqual(["newer", true, true]);
    // This worker knows routers, so even a peer that believes in a standalone fleet speaks only for the region.
    for (const agent of iad) agent.isWholeFleet = true;
    fleet.place("iad", "web");
    await fleet.clock.run(2000);
    expect((await fleet.seen(worker, "web", "own")).placement.result).toBe("absent");
    const inAllRegions = how === "cut off from the region" ? "absent" : "unknown"; // Only a router can speak for fra.
    expect((await fleet.seen(worker, "web", "endpoints")).placement.result).toBe(inAllRegions);
  },
);

test("40 unreachable peers do not delay its return to a router", async () => {
  fleet.addRegion("iad", 40).forEach((_, n) => fleet.refused.add(`worker>iad-${n + 1}`));
  fleet.set("down", "router-1");
  setStale(true);
  await fleet.clock.run(30_000);
  expect(listed()).toBe("old");
  fleet.set("running", "router-1");
  await fleet.clock.run(4000);
  expect(listed()).toBe("new");
});

test("it finds the router that reaches its region", async () => {
  refusePeers();
  fleet.addRouter();
  for (const api of ["iad-1", "iad-2"]) fleet.refused.add(`router-1>${api}`);
  setStale(true);
  await fleet.clock.run(BORROWED_MS + 3000);
  expect(listed()).toBe("new");
});

test("a removal hides what it has written behind a cut, although no row of the region names it", async () => {
  setStale(true);
  await fleet.seen(worker, "mine", "own");
  await fleet.clock.run(BORROWED_MS);
  expect([listed("mine"), worker.subscribeAndRead("mine", "own").placement.complete]).toEqual(["own", false]);
  for (const agent of iad) agent.excluded = ["self"];
  await fleet.clock.run(2000);
  expect(listed("mine")).toBe("");
});

const SILENT = { hosts: { worker: { self: "dead", gone: "dead" } } } as const;

test.each<[string, RegionPart, readonly InstanceRow[], string, string]>([
  [
    "keeps its machines, and no other silent worker's",
    partOf([row("a", "self"), row("b", "gone")], SILENT),
    [],
    "",
    "a",
  ],
  [
    "obeys a drain",
    partOf([row("a", "self"), row("b")], { ...SILENT, out: { workers: { self: "drained" } } }),
    [row("c", "self")],
    "c",
    "b",
  ],
  ["obeys a drain of the region", partOf([row("a", "self")], { ...SILENT, out: { drained: true } }), [], "", ""],
  ["obeys a removal", partOf([row("b")]), [row("a", "self"), row("b")], "", "b"],
  ["obeys a claim", partOf([row("a", "gone"), row("b")], SILENT), [row("a", "self")], "a", "b"],
  ["obeys a claim of what it has deleted", partOf([row("a")]), [], "a", "a"],
  ["lists what it has started", partOf([row("b")]), [row("a", "self")], "a", "a,b"],
  ["lists its first machine", partOf([], { class: null }), [row("a", "self"), row("b")], "a", "a"],
  ["hides what it has stopped", partOf([row("a", "self"), row("b")], SILENT), [row("a", "self", "stopped")], "a", "b"],
  ["hides what it has deleted", partOf([row("a", "self"), row("b")], SILENT), [], "a", "b"],
])("a worker behind a cut %s", (_, told, own, written, expected) => {
  const knowledge = { worker: "self", rules: defaultEndpointRules, own: partOf(own) };
  const { machines: instances, ...part } = withLocalCorrections(told, {
    ...knowledge,
    reachesNoPeer: false,
    hasWritten: (id) => id === written,
  });
  const regions = [
    { ...part, class: undefined, region: "iad", grade: "live", ageMs: 0, source: "region", instances } as const,
  ];
  expect(idsOf({ placement: { app: "web", result: "found", complete: true, regions, missing: [] } })?.join()).toBe(
    expected,
  );
});

test("a worker that its region suspects keeps its own machines, and still avoids other suspects", () => {
  const told = partOf([row("own", "self"), row("other")], { out: { suspected: ["self", "other"] } });
  const knowledge = { worker: "self", rules: defaultEndpointRules, own: told, hasWritten: () => false };
  expect(withLocalCorrections(told, { ...knowledge, reachesNoPeer: false }).out).toEqual({ suspected: ["other"] });
});

/** The machines that get the traffic of a client which uses only those that `filter` accepts. */
function usedIn({ machines, hosts, out }: RegionPart, filter: (row: MachineRow) => boolean = () => true): string[] {
  const region = { region: "iad", instances: machines, ...(hosts && { hosts }), ...(out && { out }) };
  const listed = listMachines([region], defaultEndpointRules, undefined, filter);
  return listed.flatMap((it) => (it.isUsed && filter(it.row) ? it.id : []));
}

test.each([
  ["prefers its own machine", "started", ["own"]],
  ["hides none of them if its own machine is stopped", "stopped", ["b", "c"]],
])("a worker that reaches none of its peers %s, and keeps a tag that only they have", (_, state, used) => {
  const byName = { ...row("c"), address: "c.internal:80" };
  const told = partOf([row("own", "self", state), row("b"), byName], { hosts: { worker: { self: "dead" } } });
  const knowledge = { worker: "self", rules: defaultEndpointRules, own: partOf([]), hasWritten: () => false };
  const corrected = withLocalCorrections(told, { ...knowledge, reachesNoPeer: true });
  expect(usedIn(corrected).sort()).toEqual(used);
  expect(usedIn(corrected, (it) => it["id"] === "b")).toEqual(["b"]);
});

test.each([
  ["trusts its lender", false, ["b", "c"]],
  ["avoids the peer once its lender is silent", true, ["c"]],
])("a worker whose replica has a peer as dead %s", (_, isLenderSilent, used) => {
  const machines = [row("b", "dying"), row("c")];
  const own = partOf(machines, { hosts: { worker: { dying: "dead" } } });
  const knowledge = { worker: "self", rules: defaultEndpointRules, own, hasWritten: () => false, reachesNoPeer: false };
  expect(usedIn(withLocalCorrections(partOf(machines), { ...knowledge, isLenderSilent }))).toEqual(used);
});

test("a worker that its region finds late, but not dead, applies the expiries and renewals of its own leases", () => {
  const machines = [row("self/file/web", "self"), row("self/docker/web", "self"), row("other/file/web")];
  const told = partOf(machines, { late_workers: ["self"], out: { registrars: ["other/file/", "self/docker/"] } });
  const own = partOf(machines, { out: { registrars: ["self/file/"] } });
  const knowledge = { worker: "self", rules: defaultEndpointRules, own, hasWritten: () => false, reachesNoPeer: false };
  expect(withLocalCorrections(told, knowledge).out?.registrars).toEqual(["other/file/", "self/file/"]);
});
