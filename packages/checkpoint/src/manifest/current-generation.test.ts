/** The current generation and the latest checkpoint, with intact, damaged, lost and invalid records. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import { takeCheckpoint } from "../taking/take.ts";
import { sampleFacts, writeSampleImage } from "../testing/sample.ts";
import { readManifest } from "./catalog.ts";
import { readLatestGenerationRecord, openGeneration } from "./generation.ts";
import { generationKey, manifestKey } from "./keys.ts";
import type { Manifest } from "./manifest.ts";
import { currentGenerationIfNewer, highestGenerationInUse } from "./current-generation.ts";

const MINUTE = 60_000;
const at = (minutes: number): number => sampleFacts().takenAtMs + minutes * MINUTE;
let scratch = "";
let objects: MemoryObjectStore;

beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), "patina-generation-"));
  await writeSampleImage(join(scratch, "image"), 10_000);
});
afterAll(() => rm(scratch, { recursive: true }));
beforeEach(() => void (objects = new MemoryObjectStore("generations", () => at(60))));

const take = (generation: number, minutes: number): Promise<Manifest> => {
  const facts = sampleFacts({ generation, takenAtMs: at(minutes) });
  return takeCheckpoint({ objects, cluster: "iad", path: join(scratch, "image"), facts });
};

const open = (generation: number, minutes: number, manifestId?: string, cluster = "iad"): Promise<unknown> => {
  const facts = { generation, parent: generation - 1, reason: "bad data", by: "ann", floor: "1", atMs: at(minutes) };
  return openGeneration(objects, cluster, { ...facts, manifestId });
};

async function replace(key: string, bytes: Uint8Array): Promise<void> {
  await objects.delete(key);
  await objects.putIfAbsent(key, bytes);
}

test("after a rollback, the latest checkpoint is the restored one until a newer one is taken", async () => {
  const good = await take(1, 0);
  const bad = await take(1, 10);
  await open(2, 20, good.id);
  const found = async (which: string): Promise<string> => (await readManifest(objects, "iad", which)).id;
  expect(await found("latest")).toBe(good.id);
  expect(await found(new Date(at(21)).toISOString())).toBe(good.id);
  expect(await found(new Date(at(19)).toISOString())).toBe(bad.id);
  const next = await take(2, 30);
  expect(await found("latest")).toBe(next.id);
});

const selectedAt = async (minutes: number): Promise<string> =>
  (await readManifest(objects, "iad", new Date(at(minutes)).toISOString())).id;

test("a time between two rollbacks selects what the first one restored, or nothing once that is pruned", async () => {
  const [oldest, good, bad] = [await take(1, 0), await take(1, 5), await take(1, 10)];
  await open(2, 20, good.id);
  await open(3, 40, oldest.id);
  expect(await Promise.all([19, 20, 39, 40].map(selectedAt))).toEqual([bad.id, good.id, good.id, oldest.id]);
  await objects.delete(manifestKey("iad", good.id));
  await expect(selectedAt(30)).rejects.toMatchObject({ code: "checkpoint-unknown" });
});

test("a damaged record affects only the times at which its generation may have been current", async () => {
  const [good, bad] = [await take(1, 0), await take(1, 10)];
  for (const generation of [2, 3, 4]) await open(generation, generation * 10, good.id);
  await replace(generationKey("iad", 3), new Uint8Array());
  expect(await Promise.all([15, 45].map(selectedAt))).toEqual([bad.id, good.id]);
  await expect(selectedAt(35)).rejects.toMatchObject({ code: "checkpoint-damaged" });
});

test("a generation that began empty does not use the previous generation's latest checkpoint", async () => {
  await take(1, 0);
  await open(2, 20);
  await expect(readManifest(objects, "iad", "latest")).rejects.toMatchObject({
    code: "checkpoint-unknown",
    message: "generation 2 of iad began empty and has no checkpoint yet",
  });
});

test("a damaged record affects neither the members of its generation nor the next generation", async () => {
  const { id } = await take(1, 0);
  await open(2, 20, id);
  await replace(generationKey("iad", 2), new Uint8Array());
  expect(await currentGenerationIfNewer(objects, "iad", 2)).toBeUndefined();
  expect(await highestGenerationInUse(objects, "iad")).toBe(2);
  await expect(currentGenerationIfNewer(objects, "iad", 1)).rejects.toMatchObject({
    code: "checkpoint-damaged",
    hint: expect.stringContaining("open the next generation"),
  });
  await take(2, 30);
  expect(await currentGenerationIfNewer(objects, "iad", 1)).toEqual({ generation: 2, operatorRestore: undefined });
});

test("without any record, the checkpoints show the current generation", async () => {
  await take(3, 0);
  expect(await highestGenerationInUse(objects, "iad")).toBe(3);
  expect(await currentGenerationIfNewer(objects, "iad", 1)).toEqual({ generation: 3, operatorRestore: undefined });
  expect(await currentGenerationIfNewer(objects, "iad", 3)).toBeUndefined();
});

test("the record of another cluster or generation is damage, and other files are ignored", async () => {
  await open(2, 0);
  await objects.putIfAbsent("v1/iad/epochs/README", new Uint8Array());
  expect(await readLatestGenerationRecord(objects, "iad")).toMatchObject({ generation: 2 });
  await open(3, 0, undefined, "fra");
  const foreign = (await objects.get(generationKey("fra", 3))) ?? new Uint8Array();
  await objects.putIfAbsent(generationKey("iad", 3), foreign);
  await expect(readLatestGenerationRecord(objects, "iad")).rejects.toMatchObject({
    message: expect.stringContaining("got that of generation 3 of fra"),
  });
});

test("after the store's clock was set back, the latest checkpoint is the one with the newest data", async () => {
  for (const minutes of [50, 60, 70]) await take(1, minutes);
  const holdings = new Map(
    [...sampleFacts().holdings].map(([origin, held]) => [origin, { ...held, head: held.head + 1 }]),
  );
  const facts = sampleFacts({ generation: 1, takenAtMs: at(55), hlc: sampleFacts().hlc + 1n, holdings });
  const afterStep = await takeCheckpoint({ objects, cluster: "iad", path: join(scratch, "image"), facts });
  expect((await readManifest(objects, "iad", "latest")).id).toBe(afterStep.id);
});
