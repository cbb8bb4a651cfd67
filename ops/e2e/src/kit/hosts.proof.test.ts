/** Each thing that the kit does to a host, judged by what the agents then see. */
import { existsSync } from "node:fs";
import { Fleet, type Host, Observer, outputOf, expectWithin, until, untilJoined } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { expectOwnClock } from "../testing/clocks.ts";

const HOUR_MS = 3_600_000;
let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 2 }, machines: 4 });
});
afterAll(async () => fleet.stop());

const nodeOf = async (host: Host): Promise<string> => (await host.digest()).node;
const countAt = async ({ client }: Host, app: string): Promise<unknown> =>
  (await client.query(["SELECT count(*) FROM machines WHERE app = ?", [app]])).rows[0]?.[0];

async function untilSeenAs(node: string, ...states: readonly string[]): Promise<void> {
  await until(`iad-1 sees the member as ${states.join(" or ")}`, async () => {
    return (await fleet.host("iad-1").members()).some(({ nodeId, state }) => nodeId === node && states.includes(state));
  });
}

test("an added host gets the region's rows, and the observer asks it too", async () => {
  const observer = await Observer.start(fleet, {
    interfaces: ["placement", "everywhere"],
    at: ({ cluster }) => cluster === "iad",
  });
  const host = await fleet.add("iad");
  await observer.untilRight();
  expect([host.name, await countAt(host, "web")]).toEqual(["iad-3", 4]);
  // A restart on a fast computer could fall between two of the observer's questions.
  await host.stop();
  await until("the observer misses it at both interfaces", () => observer.report().findings.length >= 2);
  await host.start();
  expect((await observer.stop()).findings).toMatchObject([{ host: "iad-3" }, { host: "iad-3" }]);
});

test("a stopped agent leaves, a killed one falls silent, and both stay down", async () => {
  const [stopped, killed] = [fleet.host("iad-2"), fleet.host("iad-3")];
  const nodes = [await nodeOf(stopped), await nodeOf(killed)] as const;
  await stopped.stop();
  await killed.kill();
  await untilSeenAs(nodes[0], "left");
  await untilSeenAs(nodes[1], "suspect", "dead");
  expect([await stopped.ended(), await killed.ended(), stopped.isWanted, killed.isWanted]).toEqual([
    0,
    null,
    false,
    false,
  ]);
  await fleet.startAgents();
  await untilJoined(fleet.hosts("iad"));
});

test("an agent that crashes starts again by itself", async () => {
  const host = fleet.host("iad-2");
  const { pid } = host;
  await host.crash();
  await host.ready();
  expect([host.pid === pid, host.failures.length]).toEqual([false, 1]);
});

test("a frozen agent answers only after it has thawed", async () => {
  const host = fleet.host("iad-2");
  host.freeze();
  const waiting = host.client.request("/livez");
  await expect(host.client.request("/livez", { timeoutMs: 300 })).rejects.toThrow("timeout");
  host.thaw();
  expect(await waiting).toMatchObject({ status: "ok" });
});

test("neither datagrams nor rows pass a cut in any direction, until it is healed", async () => {
  const [near, far] = [fleet.host("iad-1"), fleet.host("iad-2")];
  await untilJoined(fleet.hosts("iad"));
  await fleet.cutOff([far]);
  await fleet.machines.spread("cut", 2, [near, far]);
  await untilSeenAs(await nodeOf(far), "suspect", "dead");
  // A host that is cut off can open no new connection to a router.
  const placement = await far.client.request("/v1/apps/nobody/placement", { accept: [404, 503] });
  expect(placement).toMatchObject({ result: "unknown" });
  expect(await Promise.all(fleet.hosts("iad").map(async (host) => countAt(host, "cut")))).toEqual([1, 1, 1]);
  await fleet.heal();
  await fleet.untilEqual("iad");
  expect(await countAt(far, "cut")).toBe(2);
});

test("rows take half of a delay's round trip, and do not wait for each other", async () => {
  const [near, far] = [fleet.host("iad-1"), fleet.host("iad-2")];
  const [roundTripMs, writes] = [400, 40];
  await fleet.delay([far], roundTripMs);
  const startMs = performance.now();
  await fleet.machines.spread("late", 1, [far]);
  await until("the first row arrives", async () => (await countAt(near, "late")) === 1);
  expect(performance.now() - startMs).toBeGreaterThan(roundTripMs / 2);
  for (let n = 1; n < writes; n++) await fleet.machines.spread("late", 1, [far]);
  expectWithin(
    (writes * roundTripMs) / 4,
    await until("all rows arrive", async () => (await countAt(near, "late")) === writes),
  );
  await fleet.delay([far], 0);
});

test("a cut between two hosts leaves the others connected", async () => {
  await fleet.cutOff([fleet.host("iad-1")], fleet.hosts("global"));
  const missingAt = async (name: string): Promise<unknown> =>
    (await fleet.client(name).request<{ missing: unknown }>("/v1/apps/web/placement?everywhere=true")).missing;
  await fleet.machines.spread("beside", 1, [fleet.host("iad-1")]);
  await fleet.untilEqual("iad");
  expect(await missingAt("iad-1")).toMatchObject([{ region: "(all others)" }]);
  await expect.poll(async () => missingAt("iad-3"), { timeout: 20_000 }).toEqual([]);
  await fleet.heal();
});

test("a host that has lost its disk stays the same node, and gets the rows again", async () => {
  const host = fleet.host("iad-3");
  const node = await nodeOf(host);
  await host.loseDisk();
  expect(existsSync(host.nodeDir)).toBe(false);
  await host.start();
  await fleet.untilEqual("iad");
  expect([await nodeOf(host), await countAt(host, "web")]).toEqual([node, 4]);
});

test("a replaced host takes its machines with it, and its successor is a new node", async () => {
  const old = fleet.host("iad-2");
  const node = await nodeOf(old);
  const next = await fleet.replace(old, "kill");
  await fleet.untilEqual("iad");
  expect([await nodeOf(next), next.ip]).toEqual([expect.not.stringMatching(node), expect.not.stringMatching(old.ip)]);
  expect((await outputOf(fleet.patina("fleet", "list"))).match(/ iad-\d/g)).toEqual([" iad-1", " iad-3", " iad-4"]);
  expect(fleet.machines.running("web").map(({ worker }) => worker.name)).toEqual(["iad-1", "iad-1"]);
  await untilSeenAs(node, "dead");
});

test("skipped hours pass for agents, commands and the store, and hosts can still join", async () => {
  const awaited = async (): Promise<number> =>
    (await fleet.client("iad-1").request<{ down: string[] }>("/v1/fleet")).down.length;
  expect(await awaited()).toBe(1);
  // Agents note a death in their next round, and evict the member a day after that.
  await until("the replaced host is evicted", async () => {
    await fleet.skip({ hours: 25 });
    return (await awaited()) === 0;
  });
  const created = await outputOf(fleet.patina("checkpoint", "create", "--region", "iad", "-o", "json"));
  const [{ takenAtMs }] = JSON.parse(created) as [{ takenAtMs: number }];
  expect(takenAtMs - Date.now()).toBeGreaterThan(24 * HOUR_MS);
  const host = await fleet.add("iad");
  await fleet.machines.spread("later", 1, [host]);
  await fleet.untilEqual("iad");
  expect(Math.abs((host.logged().at(-1)?.time ?? 0) - fleet.nowMs())).toBeLessThan(HOUR_MS);
});

test("each host has a clock of its own", async () => {
  await expectOwnClock(fleet, fleet.host("iad-3"), fleet.host("iad-1"));
});
