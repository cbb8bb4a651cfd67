/** A restore that another restore has replaced fails, whether it is still running or is resumed. */
import { CLUSTER, MINUTE } from "@patina/backup/testing";
import { generationKey, highestRecordedGeneration, openGeneration } from "@patina/checkpoint";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { RestoreCluster } from "../procedures/request.ts";
import { RestorableRegion } from "../testing/restorable-region.ts";

let region: RestorableRegion;
let older: string;
let newer: string;

beforeEach(async () => {
  region = new RestorableRegion();
  const member = await region.start();
  older = (await member.take("base")).id;
  member.write("a");
  newer = (await member.take("base")).id;
});
afterEach(async () => region.close());

const overtakenBy = (generation: number): object => ({
  code: "checkpoint-conflict",
  message: expect.stringMatching(`generation 2 of iad was overtaken.* generation ${generation}`),
});

async function interruptAfterCommit(from: string): Promise<void> {
  const onStage = (stage: string): void => {
    if (stage === "open") throw new Error("interrupted");
  };
  await expect(region.restore(from, { onStage })).rejects.toThrow("interrupted");
}

/** Another operator commits this generation as soon as the command has committed or resumed its own. */
function overtakeWith(generation: number): Partial<RestoreCluster> {
  const record = { generation, parent: generation - 1, by: "ann", reason: "wrong checkpoint", floor: "0" };
  return {
    onStage(stage) {
      if (stage === "open") void openGeneration(region.bucket, CLUSTER, { ...record, atMs: region.nowMs });
    },
  };
}

test.each([3, 7])("a restore that generation %i overtakes names it, and can be run anew", async (generation) => {
  const failure = region.restore(older, overtakeWith(generation));
  await expect(failure).rejects.toMatchObject(overtakenBy(generation));
  await expect(failure).rejects.toThrow(/ann .*\(wrong checkpoint\)/);
  expect(await region.restore(older)).toMatchObject({ generation: generation + 1 });
});

test("a resumed restore can be overtaken too", async () => {
  await interruptAfterCommit(older);
  await expect(region.restore(older, overtakeWith(3))).rejects.toMatchObject(overtakenBy(3));
});

test("repeating an interrupted restore reports the later ones once, instead of reverting them", async () => {
  await interruptAfterCommit(older);
  await region.restore(newer);
  await region.restore(newer);

  const said: string[] = [];
  await region.restore(older, { isDryRun: true, say: (message) => said.push(message) });
  expect(said.join("\n")).toContain("generation 2 of iad was overtaken");
  await expect(region.restore(older)).rejects.toMatchObject(overtakenBy(4));
  expect(await highestRecordedGeneration(region.bucket, CLUSTER)).toBe(4);
  expect(await region.newHost()).toEqual(["a"]);

  expect(await region.restore(older)).toMatchObject({ generation: 5 });
  expect(await region.newHost()).toEqual([]);
});

test.each(["has finished", "is an hour old", "has a damaged record"])(
  "an earlier run that %s does not hold up a new restore",
  async (state) => {
    await (state === "has finished" ? region.restore(older) : interruptAfterCommit(older));
    await region.restore(newer);
    if (state === "is an hour old") region.nowMs += 60 * MINUTE;
    if (state === "has a damaged record") await region.harm(generationKey(CLUSTER, 2), "cut it short");
    expect(await region.restore(older)).toMatchObject({ generation: 4 });
  },
);
