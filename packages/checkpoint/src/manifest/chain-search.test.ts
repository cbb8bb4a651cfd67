/** Which checkpoint is tried next after a damaged one. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError, hlcFromMs, must } from "@patina/base";
import { afterEach, beforeEach, expect, test } from "vitest";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import { takeCheckpoint } from "../taking/take.ts";
import { sampleFacts } from "../testing/sample.ts";
import { ChainSearch } from "./chain-search.ts";
import { attributeDamageTo } from "./damage.ts";
import { openGeneration } from "./generation.ts";
import { type Level, manifestKey } from "./keys.ts";
import type { Manifest } from "./manifest.ts";

const MINUTE = 60_000;
const START = sampleFacts().takenAtMs;
let dir: string;
let objects: MemoryObjectStore;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-search-"));
  writeFileSync(join(dir, "content"), "rows");
  objects = new MemoryObjectStore("searched", () => START + 60 * MINUTE);
});
afterEach(() => rmSync(dir, { recursive: true }));

async function take(minute: number, level: Level = "base", parent?: Manifest, generation = 1): Promise<Manifest> {
  const facts = sampleFacts({ level, parent: parent?.id ?? null, takenAtMs: START + minute * MINUTE, generation });
  return takeCheckpoint({ objects, cluster: "iad", path: join(dir, "content"), facts });
}

/** Tries every chain that the search offers; those with a damaged part fail. Returns the newest checkpoint of each try. */
async function tried(which: string, ...damaged: readonly Manifest[]): Promise<string[]> {
  const search = await ChainSearch.from(objects, "iad", which);
  const ids: string[] = [];
  for (let branches = await search.next(); branches !== undefined; branches = await search.next()) {
    const [chain] = branches;
    const { id } = must(chain.at(-1), "a checkpoint");
    ids.push(id);
    const part = chain.find((manifest) => damaged.some((it) => it.id === manifest.id));
    if (part === undefined) return ids;
    search.reject(id, attributeDamageTo(part.id, new AppError("checkpoint-damaged", "wrong rows")));
  }
  throw search.nothingRestorableError;
}

test("a damaged delta rules out everything that builds on it, and nothing else", async () => {
  const base = await take(0);
  const hourly = await take(10, "d2", base);
  const before = await take(19, "d0", hourly);
  const damaged = await take(20, "d1", hourly);
  const after = await take(21, "d0", damaged);
  const last = await take(22, "d0", after);
  expect(await tried("latest", damaged)).toEqual([last.id, before.id]);
  expect(await tried("latest", hourly)).toEqual([last.id, base.id]);
  expect(await tried(new Date(START + 21.5 * MINUTE).toISOString(), damaged)).toEqual([after.id, before.id]);
});

test("deltas that follow the base before are found if the newest base is damaged", async () => {
  const first = await take(0);
  const second = await take(10);
  const beside = await take(11, "d0", first); // Taken while the base was still being uploaded.
  const last = await take(12, "d0", second);
  expect(await tried("latest", second)).toEqual([last.id, beside.id]);
  await objects.delete(manifestKey("iad", second.id));
  expect(await tried("latest")).toEqual([beside.id]);
});

test("an id selects only that checkpoint, and the error says why it cannot be restored", async () => {
  const base = await take(0);
  const delta = await take(1, "d0", base);
  await expect(tried(delta.id, delta)).rejects.toMatchObject({
    code: "checkpoint-damaged",
    message: `${delta.id} cannot be restored: ${delta.id} is damaged: wrong rows`,
  });
  await expect(tried("latest", delta, base)).rejects.toMatchObject({ code: "checkpoint-damaged" });
});

test("checkpoints that a rollback discarded are never tried", async () => {
  const good = await take(0);
  const bad = await take(5, "d0", good);
  const record = { generation: 2, parent: 1, reason: "bad data", floor: "0", atMs: START + 6 * MINUTE, by: "test" };
  await openGeneration(objects, "iad", { ...record, manifestId: good.id });
  expect(await tried("latest")).toEqual([good.id]);
  const next = await take(7, "base", undefined, 2);
  expect(await tried("latest", next)).toEqual([next.id, good.id]);
  await expect(tried("latest", next, good)).rejects.toMatchObject({ details: { damaged: [next.id, good.id] } });
  expect(bad.generation).toBe(1);
});

test("a store that damages everything is given up after ten tries", async () => {
  const bases: Manifest[] = [];
  for (let minute = 0; minute < 12; minute++) bases.push(await take(minute));
  await expect(tried("latest", ...bases)).rejects.toMatchObject({
    details: {
      damaged: bases
        .slice(2)
        .reverse()
        .map(({ id }) => id),
    },
  });
});

test("a time selects no checkpoint with later writes, although the store has rounded its date down", async () => {
  const base = await take(0);
  const takenAtMs = START - (START % 1000) + MINUTE;
  const facts = sampleFacts({ level: "d0", parent: base.id, takenAtMs, hlc: hlcFromMs(takenAtMs + 70), generation: 1 });
  const delta = await takeCheckpoint({ objects, cluster: "iad", path: join(dir, "content"), facts });
  expect(await tried(new Date(takenAtMs + 20).toISOString())).toEqual([base.id]);
  expect(await tried(new Date(takenAtMs + 90).toISOString())).toEqual([delta.id]);
});
