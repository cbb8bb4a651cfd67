/** A secured region that is halfway through its upgrade can be rolled back and restored. */
import { buildRelease, Fleet, LAST_RELEASE, needsRelease, outputOf, runPatina } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { put, WITHIN_MS } from "../testing/replicas.ts";
import { generationAt, untilCheckpointed } from "../testing/restores.ts";

const OPTIONS = { ...needsRelease(LAST_RELEASE), timeout: 600_000 };

test("agents of both releases follow the restores of both releases' commands", OPTIONS, async () => {
  const release = buildRelease(LAST_RELEASE);
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 2 }, machines: 0, release, madeBy: release });
  onTestFinished(async () => fleet.stop());
  const [upgraded, old] = [fleet.host("iad-1"), fleet.host("iad-2")];
  const expectRestored = async (generation: number): Promise<void> => {
    await fleet.untilEqual("iad", WITHIN_MS);
    for (const { client } of [upgraded, old])
      expect((await client.query("SELECT id FROM machines ORDER BY id")).rows.flat()).toEqual([
        "of-old",
        "of-upgraded",
      ]);
    expect(await Promise.all([upgraded, old].map(generationAt))).toEqual([generation, generation]);
    await outputOf(fleet.patina("verify", "--all", "--within", "90"));
  };
  await upgraded.upgrade();
  await put(old, ["of-old"]);
  await put(upgraded, ["of-upgraded"]);
  await expectRestored(1);
  const checkpoint = await untilCheckpointed(upgraded);

  await put(upgraded, ["reverted"]);
  await outputOf(runPatina(["region", "rollback", "--region", "iad", "--to", checkpoint, "--yes"], fleet.env, release));
  await expectRestored(2);

  await put(old, ["replaced"]);
  await outputOf(fleet.patina("region", "restore", "--region", "iad", "--from", checkpoint, "--replace", "--yes"));
  await expectRestored(3);

  await fleet.loseDisks("iad");
  await fleet.startAgents("iad");
  await expectRestored(3);
});
