/** What a restore records about leased rows, and which later requests resume it. */
import { CLUSTER } from "@patina/backup/testing";
import { readLatestGenerationRecord } from "@patina/checkpoint";
import { afterEach, beforeEach, expect, test } from "vitest";
import { keepsLeasedRows, type RestoreCluster } from "../procedures/request.ts";
import { RestorableRegion } from "../testing/restorable-region.ts";

let region: RestorableRegion;

beforeEach(async () => {
  region = new RestorableRegion();
  await (await region.start()).take("base");
});
afterEach(async () => region.close());

test.each([
  { request: {}, keepLeased: true },
  { request: { keepsLeased: false }, keepLeased: undefined },
  { request: { mode: "restore" }, keepLeased: undefined },
] as const)("the record of $request has keepLeased: $keepLeased", async ({ request, keepLeased }) => {
  await region.restore("latest", request);
  expect((await readLatestGenerationRecord(region.bucket, CLUSTER))?.keepLeased).toBe(keepLeased);
});

test("the global tier has no leased rows to keep", () => {
  expect(keepsLeasedRows({ cluster: "global", mode: "rollback" })).toBe(false);
});

// A `restore` without a flag is recorded exactly as 0.7.0 recorded any command without the flag.
test.each<{ first: Partial<RestoreCluster>; again: boolean | undefined; generation: number }>([
  { first: {}, again: undefined, generation: 2 },
  { first: {}, again: true, generation: 2 },
  { first: {}, again: false, generation: 3 },
  { first: { keepsLeased: true }, again: undefined, generation: 2 },
  { first: { keepsLeased: false }, again: false, generation: 2 },
  { first: { keepsLeased: false }, again: undefined, generation: 3 },
  { first: { mode: "restore" }, again: undefined, generation: 2 },
  { first: { mode: "restore" }, again: false, generation: 2 },
  { first: { mode: "restore" }, again: true, generation: 3 },
])("after an interrupted $first, keepsLeased: $again ends in generation $generation", async (it) => {
  const onStage = (stage: string): void => {
    if (stage === "open") throw new Error("interrupted");
  };
  await expect(region.restore("latest", { ...it.first, onStage })).rejects.toThrow("interrupted");
  expect(await region.restore("latest", { keepsLeased: it.again })).toMatchObject({ generation: it.generation });
});
