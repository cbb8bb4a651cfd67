/** A restore's plan says when recent checkpoints suggest that agents are running, although none responds. */
import { MINUTE } from "@patina/backup/testing";
import { expect, onTestFinished, test } from "vitest";
import { RestorableRegion } from "../testing/restorable-region.ts";

test("the warning depends on the agents' newest checkpoint, and not on the restored one", async () => {
  const region = new RestorableRegion();
  onTestFinished(async () => region.close());
  const member = await region.start();
  const old = await member.take("base");
  region.nowMs += 60 * MINUTE;
  member.write("a");
  const newest = await member.take("base");
  const warning = async (): Promise<unknown> => (await region.restore(old.id, { isDryRun: true })).mayBeRunning;

  region.nowMs += 14 * MINUTE;
  expect(await warning()).toEqual({ checkpoint: newest.id, ageSeconds: 14 * 60 + 1 });

  // The agents may not have noticed this restore yet.
  expect(await region.restore(old.id)).toHaveProperty("mayBeRunning");
  expect(await warning()).toMatchObject({ checkpoint: newest.id });

  // Now only the checkpoint that the restore itself has uploaded is recent.
  region.nowMs += MINUTE;
  expect(await warning()).toBeUndefined();
});
