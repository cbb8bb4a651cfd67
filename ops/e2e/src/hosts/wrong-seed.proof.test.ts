/** A new host that finds a checkpoint, but no member, must not serve that checkpoint as the region's state. */
import { Fleet, outputOf, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";

test("a host with a wrong seed stays unready and takes no checkpoint, and joins once the seed is right", async () => {
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 1 }, machines: 4 });
  onTestFinished(async () => fleet.stop());
  const member = fleet.host("iad-1");
  await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
  const host = await fleet.install("iad", { settings: { "gossip.seeds": [`${member.ip}:1`] } });
  host.launch();
  await until("it waits for a member", async () => (await host.readiness()).reasons.join().includes("gossip.seeds"));
  // Another host may have taken this worker's name since the checkpoint.
  const write = async () =>
    host.client.transact(["INSERT INTO machines (id, app, worker) VALUES ('new', 'web', 'iad-2')"]);
  await expect(write()).rejects.toThrow("must catch up with its region before it can write as iad-2");
  // This warning comes long after an agent that may be alone has become ready.
  const hasWarned = async (): Promise<boolean> => String((await host.readiness()).warnings).includes("these seeds");
  await until("it warns of its seed", hasWarned, 60_000);
  expect((await host.client.query("SELECT id FROM machines")).rows).toHaveLength(4);
  expect((await host.readiness()).ready).toBe(false);
  expect(host.log()).not.toContain("checkpoint taken");

  await host.restart({ "gossip.seeds": [member.gossip] });
  await write();
  await fleet.untilEqual("iad");
  expect((await member.client.query("SELECT id FROM machines")).rows).toHaveLength(5);
});
