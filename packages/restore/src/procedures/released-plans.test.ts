/**
 * Resumes restores from the plans that the command of version 0.5.0 (6f3983d82) saved in its generation records. The
 * fixture omits the markers that the command wrote when it finished, so each restore counts as interrupted.
 */
import { readFileSync } from "node:fs";
import { must } from "@patina/base";
import { generationKey, MemoryObjectStore } from "@patina/checkpoint";
import { expect, test } from "vitest";
import { interruptedPlan } from "./generations.js";
import type { RestoreCluster, RestorePlan } from "./request.js";

/** The text of each record, by its key in the store. */
const records = JSON.parse(readFileSync(new URL("../testing/6f3983d82.json", import.meta.url), "utf8")) as Readonly<
  Record<string, string>
>;

test.each([
  { reason: "rollback", mode: "rollback", cluster: "iad", generation: 3, field: "schemaFiles" },
  { reason: "rebuild", mode: "replace", cluster: "global", generation: 2, field: "ownTables" },
] as const)("a $reason resumes with its whole plan, including $field", async ({ generation, field, ...request }) => {
  const record = must(records[generationKey(request.cluster, generation)], "the generation's record");
  const { atMs, resume } = JSON.parse(record) as { atMs: number; resume: string };
  const { plan } = JSON.parse(resume) as { plan: RestorePlan };
  const objects = new MemoryObjectStore("released", () => atMs);
  for (const [key, text] of Object.entries(records)) await objects.putIfAbsent(key, Buffer.from(text));
  const restore: RestoreCluster = {
    ...request,
    from: plan.checkpoint ?? undefined,
    fleet: { regions: {}, global: [] },
    claimant: { authorities: [], nodes: [] },
    onProgress: () => undefined,
    say: () => undefined,
  };

  const resumed = await interruptedPlan(restore, objects);
  expect(resumed).toMatchObject(plan);
  expect(resumed).toHaveProperty(field);
});
