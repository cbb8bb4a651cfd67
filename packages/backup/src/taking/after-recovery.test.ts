/** The checkpoints of a region that loses its disks while its backup consists of only the first base. */
import { listCheckpoints } from "@patina/checkpoint";
import { expect, onTestFinished, test } from "vitest";
import { CLUSTER, LoneRegion } from "../testing/lone-region.ts";

test("an idle region that recovers from its first base announces one delta at the next tick", async () => {
  const region = new LoneRegion();
  onTestFinished(async () => region.close());
  const storedLevels = async (): Promise<string[]> =>
    (await listCheckpoints(await region.open(), CLUSTER)).map(({ level }) => level);
  const lost = await region.start();
  lost.write("a");
  await lost.tick(0);
  await lost.tick(10_000);
  expect(await storedLevels()).toEqual(["base"]);

  const recovered = await region.startCutOff("2".repeat(32));
  onTestFinished(async () => recovered.close());
  const announcedLevels = (): string[] => recovered.database.checkpoints.list().map(({ level }) => level);
  expect(announcedLevels()).toEqual([]);
  await recovered.tick(10_000);
  expect(announcedLevels()).toContain("d0");

  await recovered.tick(10_000);
  expect(await storedLevels()).toEqual(["base", "d0"]);
});
