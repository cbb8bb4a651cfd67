/** A worker that returns after its automatic removal writes its rows again. Those of a dead scheduler must not pass. */
import { Fleet, outputOf } from "@patina/testkit";
import { expect, test } from "vitest";
import { leasesOf, putMachines, renewLease } from "../testing/schedulers.ts";
import { expectPassing, machineIds, outOf, SOON } from "../testing/workers.ts";

test(
  "a scheduler's lease returns with the rows that the region has dropped",
  async () =>
    Fleet.with({ hosts: { global: 1, iad: 3 }, machines: 0, daysAgo: 30 }, async (fleet) => {
      const [peer, away] = [fleet.host("iad-1"), fleet.host("iad-3")];
      await outputOf(fleet.patina("workers", "auto-remove", "--region", "iad", "10m"));
      await renewLease(away, "mine");
      await putMachines(away, ["iad-3/mine/1", "plain"]);
      await fleet.untilEqual("iad");
      await away.kill();
      const isRemoved = async (): Promise<boolean> => (await outOf(away.name, peer)) === "removed";
      await expectPassing(peer, []);
      await expect
        .poll(async () => (await isRemoved()) || fleet.skip({ seconds: 240 }), { ...SOON, interval: 2000 })
        .toBe(true);
      await fleet.skip({ hours: 5 * 24 });
      // The drop waits until the router has heard one publisher for a minute.
      await expect.poll(async () => leasesOf(away, peer), { ...SOON, timeout: 180_000 }).toEqual({});
      expect(await machineIds(peer)).toEqual([]);

      await away.start();
      await expect.poll(async () => machineIds(peer), SOON).toEqual(["iad-3/mine/1", "plain"]);
      await expectPassing(peer, ["plain"]);
      expect(await leasesOf(away, peer)).toEqual({ mine: "silent" });
    }),
  400_000,
);
