/** Every global agent and every seed is replaced, and no configuration of a remaining host is touched. */
import { Fleet, type Host, Observer, until, untilJoined } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 2 }, machines: 0 });
});
afterAll(async () => fleet.stop());

async function routersOf({ client }: Host): Promise<string[]> {
  return (await client.request<{ global: string[] }>("/v1/fleet")).global;
}

/** The router finds a new app only if the region has published it there. */
async function expectResolved(app: string, worker: Host): Promise<void> {
  await fleet.machines.spread(app, 2, [worker]);
  const at = (host: Host): boolean => host.isWanted;
  const observer = await Observer.start(fleet, { apps: [app], interfaces: ["placement", "everywhere"], at });
  expect(await observer.stop()).toMatchObject({ dead: 0, missing: 0 });
  await untilRouted(app, worker);
}

async function untilRouted(app: string, worker: Host): Promise<void> {
  const path = `/v1/apps/${app}/placement?everywhere=true`;
  await until(
    `${worker.name} reaches a router`,
    async () => (await worker.client.request<{ complete: boolean }>(path)).complete,
  );
}

test("a worker learns a new router, and still has it after a crash when the configured one is gone", async () => {
  const worker = fleet.host("iad-1");
  await fleet.host("iad-2").stop();
  const router = await fleet.add("global");
  await until("the worker knows the new router", async () => (await routersOf(worker)).includes(router.api));
  await fleet.remove(fleet.host("global-1"));
  await expectResolved("first", worker);
  await worker.crash();
  await worker.ready();
  await untilRouted("first", worker);
});

test("a worker that was down meanwhile learns the router from a peer", async () => {
  await fleet.host("iad-2").start();
  await expectResolved("second", fleet.host("iad-2"));
});

test("a worker whose seeds are gone finds its region again", async () => {
  await fleet.add("iad");
  await untilJoined(fleet.hosts("iad"));
  await fleet.remove(fleet.host("iad-1"));
  await fleet.host("iad-2").restart();
  await expectResolved("third", fleet.host("iad-2"));
  await fleet.untilEqual("iad");
});

test("a region that was down while its last router was replaced is told the new one, and status reports the gap", async () => {
  await fleet.killAgents("iad");
  const router = await fleet.add("global");
  await fleet.untilEqual("global");
  await fleet.remove(fleet.host("global-2"));
  await fleet.cutOff([router]);
  await fleet.startAgents("iad");
  await fleet.skip({ seconds: 60 });
  expect((await fleet.patina("status")).stdout).toContain("the routers have not heard from iad");
  await fleet.heal();
  await until(
    "the worker knows the new router",
    async () => (await routersOf(fleet.host("iad-2"))).includes(router.api),
    60_000,
  );
  await expectResolved("fourth", fleet.host("iad-2"));
});
