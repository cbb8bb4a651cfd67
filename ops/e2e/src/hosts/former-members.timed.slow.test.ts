/** A region that restores itself onto a new host still lists its former members, which gossip has never heard of. */
import { EXIT } from "@patina/base";
import { Fleet, Observer, outputOf, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";

test("members and status show them, evict takes their names, and their machines then get no traffic", async () => {
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 2 }, machines: 4 });
  onTestFinished(async () => fleet.stop());
  const former = fleet.hosts("iad");
  await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
  for (const host of former) await fleet.remove(host, "kill");
  const host = await fleet.add("iad");
  await fleet.machines.spread("web", 2, [host]);
  await until(
    "the router knows the new host",
    async () => (await fleet.client("global-1").text("/v1/regions")).includes(host.api),
    60_000, // One of three members publishes only once the others' heartbeat is overdue.
  );

  expect((await outputOf(fleet.patina("members", "--region", "iad"))).match(/unheard/g)).toHaveLength(2);
  const { status, stdout } = await fleet.patina("status");
  expect(status).toBe(EXIT.findings);
  for (const { name } of former) {
    expect(stdout).toContain(`iad is waiting for ${name}`);
    await outputOf(fleet.patina("workers", "remove", "--keep-rows", name));
  }
  // The router has counted the region as lost meanwhile, and learns with its next question that it is not.
  await until("status is green", async () => (await fleet.patina("status")).status === EXIT.ok);

  const observer = await Observer.start(fleet, { interfaces: ["placement", "everywhere"] });
  await host.restart();
  await observer.untilRight();
  expect(await observer.stop()).toMatchObject({ dead: 0, missing: 0 });
});
