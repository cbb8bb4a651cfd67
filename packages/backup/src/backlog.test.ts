/** Finding the checkpoint that a restored database came from, although it has only an older announcement. */
import { openGeneration } from "@patina/checkpoint";
import { expect, onTestFinished, test } from "vitest";
import { readNewestStored } from "./backlog.ts";
import { CLUSTER, LoneRegion, MINUTE } from "./testing/lone-region.ts";

test("the newest checkpoint is the generation's last one, or else the one that it began with", async () => {
  const region = new LoneRegion();
  onTestFinished(async () => region.close());
  const member = await region.start();
  const take = async (): Promise<string> => {
    region.nowMs += MINUTE;
    return (await member.take("base")).id;
  };
  const [announced, chosen, last] = [await take(), await take(), await take()];
  const objects = await region.open();
  const newestOf = async (generation: number): Promise<string> =>
    (await readNewestStored(objects, { name: CLUSTER, generation }, announced, region.nowMs)).id;
  expect(await newestOf(1)).toBe(last);
  const rollback = { generation: 2, parent: 1, manifestId: chosen, by: "test", reason: "test", atMs: region.nowMs };
  await openGeneration(objects, CLUSTER, { ...rollback, floor: "0" });
  expect(await newestOf(2)).toBe(chosen);
});
