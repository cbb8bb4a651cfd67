/**
 * Resumes restores from the plans that the commands of versions 0.5.0 (6f3983d82) and 0.6.0 (467b11b62) saved in their
 * generation records. The fixtures omit the markers that a command writes when it finishes, so each restore counts as
 * interrupted.
 */
import { readFileSync } from "node:fs";
import { must } from "@patina/base";
import { generationKey, MemoryObjectStore, readLatestGenerationRecord } from "@patina/checkpoint";
import { expect, test } from "vitest";
import { interruptedRun } from "./generations.ts";
import type { RestoreCluster, RestorePlan } from "./request.ts";

type Request = Pick<RestoreCluster, "reason" | "mode" | "cluster" | "keepsLeased">;

/** Resumes the restore that opened this generation, and checks that its record and its plan are read whole. */
async function resume(release: string, generation: number, request: Request): Promise<RestorePlan | undefined> {
  const fixture = new URL(`../testing/${release}.json`, import.meta.url);
  const textsByKey = JSON.parse(readFileSync(fixture, "utf8")) as Readonly<Record<string, string>>;
  const lastKey = generationKey(request.cluster, generation);
  const text = must(textsByKey[lastKey], "the generation's record");
  const { sha256: _, ...record } = JSON.parse(text) as { atMs: number; resume: string; sha256?: string };
  const { plan } = JSON.parse(record.resume) as { plan: RestorePlan };
  const objects = new MemoryObjectStore("released", () => record.atMs);
  for (const [key, each] of Object.entries(textsByKey))
    if (key <= lastKey) await objects.putIfAbsent(key, Buffer.from(each));
  const restore: RestoreCluster = {
    ...request,
    from: plan.checkpoint ?? undefined,
    fleet: { regions: {}, global: [] },
    claimant: { authorities: [], nodes: [] },
    onProgress: () => undefined,
    say: () => undefined,
  };

  expect(await readLatestGenerationRecord(objects, request.cluster)).toMatchObject(record);
  const resumed = (await interruptedRun(restore, objects))?.plan;
  expect(resumed).toMatchObject(plan);
  return resumed;
}

test.each([
  { reason: "rollback", mode: "rollback", cluster: "iad", generation: 3, field: "schemaFiles" },
  { reason: "rebuild", mode: "replace", cluster: "global", generation: 2, field: "ownTables" },
] as const)(
  "a $reason of 0.5.0 resumes with its whole plan, including $field",
  async ({ generation, field, ...request }) => {
    expect(await resume("6f3983d82", generation, request)).toHaveProperty(field);
  },
);

const ROLLBACK = { reason: "rollback", mode: "rollback", cluster: "iad" } as const;

test("a rollback of 0.6.0 without a flag resumes with its turns and its reverted leases", async () => {
  expect(await resume("467b11b62", 3, ROLLBACK)).toMatchObject({
    switching: { nodes: ["b2f10bdd4eada0e5e860eeac86b3837e"], inTurns: true },
    leased: { isKept: false, rows: { "iad-1/mine": 1 }, unread: [] },
  });
});

test("a rollback of 0.6.0 with --keep-leased resumes with its kept leases and its change of the schema", async () => {
  expect(await resume("467b11b62", 4, { ...ROLLBACK, keepsLeased: true })).toMatchObject({
    leased: { isKept: true, rows: { "iad-1/mine": 2 }, unread: [] },
    schemaChange: { removes: ["jobs"], redefines: [], adds: [] },
  });
});

test("a restore of 0.6.0 resumes with its warning that agents may still be running", async () => {
  expect(await resume("467b11b62", 5, { reason: "restore", mode: "replace", cluster: "iad" })).toMatchObject({
    mayBeRunning: { checkpoint: "g000004-20270104T034251.037Z-base-14a2d7dded813b95", ageSeconds: 1 },
  });
});
