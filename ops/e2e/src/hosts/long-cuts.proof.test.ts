/** Hosts that were alone for hours or days return with their writes, and without rows that the others have deleted. */
import { type Fleet, type Host, outputOf, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import {
  enlistedAt,
  expectRows,
  idsOf,
  put,
  remove,
  skipUntilEvicted,
  untilEnlisted,
  untilForgotten,
  untilOthersDeparted,
  WITHIN_MS,
} from "../testing/replicas.ts";
import { fileIn } from "../testing/rows.ts";

async function start(hosts: Record<string, number>): Promise<Fleet> {
  const fleet = await startQuietFleet(hosts);
  onTestFinished(async () => fleet.stop());
  return fleet;
}

test("a newcomer that has founded a region of its own, and forgotten deletions there, removes no row of the real one", async () => {
  const fleet = await start({ iad: 2 });
  const [member, rows] = [fleet.host("iad-1"), idsOf("m", 5000)];
  await put(member, rows);
  const lone = await fleet.add("iad", { settings: { "gossip.seeds": [] } });
  await put(lone, ["kept", "gone"]);
  await remove(lone, ["gone"]);
  await fleet.skip({ hours: 3 });
  await untilForgotten([lone]);
  await lone.restart({ "gossip.seeds": [member.gossip] });
  await expectRows(fleet, [...rows, "kept"]);
});

test("a worker and a global agent are cut off for a day, and evicted: the writes and deletions of both sides count", async () => {
  const fleet = await start({ global: 3, iad: 3 });
  const [a, b, cut] = fleet.hosts("iad") as [Host, Host, Host];
  const routers = fleet.hosts("global");
  await put(a, ["a-kept", "a-gone"]);
  await put(a, ["seen", "unseen"], "");
  await put(cut, idsOf("old", 5));
  await a.client.transact(["INSERT INTO machines (id, app, state) VALUES ('x', 'withdrawn', 'started')"]);
  await untilConsistent(fleet);
  await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));

  await fleet.cutOff([cut]);
  await fleet.cutOff(routers.slice(2));
  await remove(cut, idsOf("old", 5));
  await cut.restart();
  await put(cut, idsOf("new", 21));
  await put(cut, ["unseen"], "");
  await remove(a, ["a-gone", "seen", "unseen", "x"]);
  const index = async (host: Host): Promise<string> => host.client.text("/v1/apps");
  await until(
    "the app is withdrawn",
    async () => !(await index(fleet.host("global-1"))).includes("withdrawn"),
    WITHIN_MS,
  );
  for (const side of [[a, b], routers.slice(0, 2)]) await untilOthersDeparted(side);
  const isDead = async (at: Host, of: Host): Promise<boolean> =>
    (await at.members()).some(({ meta, state }) => meta.api === of.api && state === "dead");
  for (const at of [a, b]) await until(`${at.name} declares it dead`, async () => isDead(at, cut), WITHIN_MS);
  expect(await fleet.patina("status")).toMatchObject({ status: 7, stdout: expect.stringContaining("iad is divided") });
  const { sql } = await a.client.request<{ sql: string }>("/v1/schema");
  const schema = fileIn(fleet, "schema.sql", `${sql}\nCREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);`);
  const listed = fileIn(
    fleet,
    "cut-first.json",
    JSON.stringify({ regions: { iad: [cut, a, b].map(({ name, api }) => ({ name, api })) }, global: [] }),
  );
  await outputOf(fleet.patina("schema", "apply", schema, "--region", "iad", "--wait", "1", "--fleet", listed));
  expect((await a.client.query("SELECT * FROM notes")).rows).toEqual([]);
  await fleet.skip({ hours: 25 });
  await untilForgotten([a, b, ...routers.slice(0, 2)]);
  expect([enlistedAt(a), await index(fleet.host("global-3"))]).toEqual([2, expect.stringContaining("withdrawn")]);

  await fleet.heal();
  // No deletion had seen the last write of `unseen`, and no member remembers the deletion.
  await expectRows(fleet, ["a-kept", "unseen", ...idsOf("new", 21)]);
  for (const cluster of fleet.clusters) await untilEnlisted(fleet.hosts(cluster));
  await untilConsistent(fleet, WITHIN_MS);
  for (const host of routers)
    expect([await index(host), host.failures]).toEqual([expect.not.stringContaining("withdrawn"), []]);
  for (const host of fleet.hosts()) expect(await host.metric("patina_divergence_total")).toBe(0);
});

test("both sides of a cut evict each other and forget deletions, and become one region again", async () => {
  const fleet = await start({ iad: 3 });
  const [a, b, c] = fleet.hosts("iad") as [Host, Host, Host];
  for (const host of [a, c]) await put(host, idsOf(host.name, 2));
  await fleet.untilEqual("iad");
  await fleet.cutOff([a, b]);
  const others = [c, await fleet.add("iad"), await fleet.add("iad")];
  for (const host of [a, c]) {
    await put(host, idsOf(`later-${host.name}`, 30));
    await remove(host, [`${host.name}-0`]);
  }
  for (const side of [[a, b], others]) await untilOthersDeparted(side);
  await skipUntilEvicted(fleet, 25, [a, b], others);
  await untilForgotten(fleet.hosts());

  await fleet.heal();
  await expectRows(
    fleet,
    [a, c].flatMap(({ name }) => [`${name}-1`, ...idsOf(`later-${name}`, 30)]),
  );
  await untilEnlisted(fleet.hosts());
});

test("routers without a common seed meet again after gossip has forgotten their deaths, and revocations cross the cut", async () => {
  const fleet = await start({ global: 3, iad: 0 });
  const [, a, b] = fleet.hosts("global") as [Host, Host, Host];
  for (const host of [a, b]) await host.restart({ "gossip.seeds": [fleet.host("global-1").gossip] });
  const token = await fleet.token("global", "read");
  await fleet.remove(fleet.host("global-1"));
  await fleet.cutOff([a]);
  const others = async (host: Host): Promise<string[]> => (await host.members()).map(({ state }) => state).sort();
  for (const host of [a, b])
    await until("the other is dead", async () => (await others(host)).join() === "dead,left", WITHIN_MS);
  await outputOf(fleet.patina("revoke", "token", token.split("_")[1] ?? "", "--global"));
  for (const host of [a, b]) expect(await host.client.text("/v1/tokens")).not.toContain(token.split("_")[1]);
  await fleet.skip({ hours: 75 });
  for (const host of [a, b])
    await until("the other is forgotten", async () => (await others(host)).length === 0, WITHIN_MS);
  for (const host of [a, b]) await host.restart();
  await fleet.heal();
  await until("they meet again", async () => (await others(a).catch(() => [])).join() === "alive", WITHIN_MS);
});
