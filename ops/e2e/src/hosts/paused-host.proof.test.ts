/** A paused virtual machine sees no jump of its clocks, since both have stood still. */
import { EXIT } from "@patina/base";
import { type Host, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { SOON } from "../testing/workers.ts";

test("`status` reports a paused host that refuses the operator, and the host takes the time of its members", async () => {
  const fleet = await startQuietFleet({ iad: 3 });
  onTestFinished(async () => fleet.stop());
  const [peer, paused] = [fleet.host("iad-1"), fleet.host("iad-3")];
  const hasMissed = async (host: Host): Promise<boolean> => JSON.stringify(await host.members()).includes('"dead"');
  paused.freeze();
  await until("it is missed", async () => hasMissed(peer), SOON.timeout);
  await fleet.skip({ seconds: 1200 }, paused);
  await fleet.cutOff([paused]);
  paused.thaw();
  expect(await fleet.patina("status")).toMatchObject({
    status: EXIT.findings,
    stdout: expect.stringMatching(/iad-3 refuses this command's credential .*is a clock wrong/) as unknown,
  });
  await fleet.heal();
  await expect.poll(async () => JSON.stringify(await paused.readiness()), SOON).toMatch(/clock is 1[12]\d\d s behind/);
  expect((await fleet.patina("status")).stdout).not.toContain("refuses this command");
});
