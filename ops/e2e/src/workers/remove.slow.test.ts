/** `patina workers remove` with each way to name a host, and the event of a join token. */
import { API } from "@patina/contract";
import { hostId } from "@patina/security";
import { type Fleet, outputOf, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { joinToken } from "../testing/enrolling.ts";
import { eventsOf } from "../testing/events.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const IAD = ["--region", "iad"];
const WITHIN_MS = 60_000;

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
  await fleet.addSigner(fleet.host("iad-1"));
});
afterAll(async () => fleet.stop());

const planFor = async (...given: readonly string[]): Promise<string> =>
  (await fleet.patina("workers", "remove", ...given, ...IAD, "--revoke", "--force", "--dry-run")).stderr;

test("the plan warns of an app whose machines are all on the hosts to remove", async () => {
  const hosts = fleet.hosts("iad");
  await fleet.machines.spread("pair", 2, hosts);
  await fleet.untilEqual("iad");
  await outputOf(fleet.provision("list"));
  await expect
    .poll(async () => planFor("iad-1", "iad-2"), { timeout: WITHIN_MS })
    .toContain("1 app runs nowhere else: pair");
  for (const { name } of hosts) expect(await planFor(name)).toMatch(/including 1 machine\nNothing/);
  for (const { name, client } of hosts) await client.transact([["DELETE FROM machines WHERE worker = ?", [name]]]);
});

test("an address or a node id ends a worker as its name does", async () => {
  const [host, client] = [fleet.host("iad-2"), fleet.client("iad-1")];
  await fleet.machines.spread("web", 3, [host]);
  await fleet.untilEqual("iad");
  const { node } = await host.digest();
  await outputOf(fleet.provision("list"));
  const byName = await planFor("iad-2");
  expect(byName).toMatch(/off the list[^]*including 3 machines/);
  expect(await planFor(host.address)).toBe(byName);
  expect(await planFor(node, "--keep-rows")).toMatch(/off the list.*\n.*evict.*\nNothing/);

  await host.stop();
  const remove = async (): Promise<boolean> =>
    (await fleet.patina("workers", "remove", node, ...IAD, "--revoke")).status === 0;
  await until("it is removed", remove, WITHIN_MS);
  expect((await client.query("SELECT id FROM machines")).rows).toEqual([]);
  expect((await client.call(API.listRevocations)).revocations).toMatchObject([{ id: hostId("iad", node) }]);
  expect(await outputOf(fleet.patina("fleet", "list"))).not.toContain("iad-2");
});

test("the event of a join token has its maker's account and reason", async () => {
  // A signer that is slow to answer records a token only at its first use.
  const issued = async (): Promise<unknown> => {
    await joinToken(fleet, "--reason", "autoscaling");
    return (await eventsOf(fleet, "iad")).find(({ action }) => action === "issue");
  };
  await expect.poll(issued, { timeout: WITHIN_MS }).toMatchObject({
    user: expect.any(String),
    reason: "autoscaling",
    detail: expect.stringContaining("from any address"),
  });
});
