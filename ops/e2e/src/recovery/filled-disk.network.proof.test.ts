/** A disk can fill after its agent has built a stage, and before the command commits the restore. */
import { API } from "@patina/contract";
import { Fleet, needsRealNetwork } from "@patina/testkit";
import { expect, test } from "vitest";
import { generationAt } from "../testing/restores.ts";
import { runSuspended } from "../testing/suspended-command.ts";

const SOON = { timeout: 60_000, interval: 250 };

test("an agent whose disk fills before the commit keeps serving, and switches later", needsRealNetwork(), async () => {
  await Fleet.with({ hosts: { iad: 2 }, machines: 0, network: "real", restarts: false }, async (fleet) => {
    const sick = fleet.host("iad-2");
    const { pid } = sick;
    const { id } = await fleet.client("iad-1").call(API.createCheckpoint);
    const command = ["region", "rollback", "--region", "iad", "--to", id];
    await runSuspended(fleet, command, ["iad-2 has prepared", async () => sick.fillDisk()]);
    expect(sick.log()).toMatch(/cannot write to .*this agent cannot restore yet, so it keeps serving/);
    sick.freeDisk();
    await expect.poll(async () => generationAt(sick), SOON).toBe(2);
    await sick.client.transact(["INSERT INTO machines (id, app) VALUES ('later', 'web')"]);
    await fleet.untilEqual("iad");
    expect([sick.isRunning, sick.pid]).toEqual([true, pid]);
  });
});
