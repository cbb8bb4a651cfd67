/** An agent reports checkpoints that its store lacks, and goes on doing so while members take turns. */
import { manifestKey, MemoryObjectStore } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";
import { beforeEach, expect, test } from "vitest";
import { SeparateStoreWatch } from "./separate-store.ts";

const MINUTE_MS = 60_000;

let objects: MemoryObjectStore;
let notes: CheckpointNote[];
let nowMs: number;
let monotonicMs = 0;
let watch: SeparateStoreWatch;

beforeEach(() => {
  [objects, notes, nowMs] = [new MemoryObjectStore(), [], Date.UTC(2026, 0, 1)];
  const cluster = { name: "iad", generation: 1 };
  watch = new SeparateStoreWatch({
    objects,
    cluster,
    notes: () => notes,
    others: () => 2,
    nowMs: () => nowMs,
    monotonicMs: () => monotonicMs,
  });
});

/** A minute passes, a member takes a checkpoint, and the agent looks. Returns the checkpoint's id. */
async function takeInto(store: "this store" | "another store"): Promise<string> {
  nowMs += MINUTE_MS;
  monotonicMs += MINUTE_MS;
  const id = `g000001-${new Date(nowMs).toISOString().replaceAll(/[-:]/g, "")}-d0-0123456789abcdef`;
  notes.push({ level: "d0", manifest: id, atMs: nowMs });
  if (store === "this store") await objects.putIfAbsent(manifestKey("iad", id), new Uint8Array(1));
  await watch.check();
  return id;
}

test("the report lasts while only some members' checkpoints arrive", async () => {
  await takeInto("this store");
  expect(watch.fault).toBeUndefined();
  for (let round = 0; round < 10; round++) {
    const missing = await takeInto("another store");
    await takeInto("this store");
    expect(watch.fault).toContain(missing);
  }
});

test("a missing checkpoint is reported after the clock was set back", async () => {
  await takeInto("this store");
  nowMs -= 24 * 60 * MINUTE_MS;
  const missing = await takeInto("another store");
  expect(watch.fault).toContain(missing);
});

test("setting the clock forward does not clear the report", async () => {
  const missing = await takeInto("another store");
  nowMs += 60 * MINUTE_MS;
  await takeInto("this store");
  expect(watch.fault).toContain(missing);
});

test("the report says when it ends, and ends then", async () => {
  await takeInto("another store");
  for (let minute = 1; minute <= 10; minute++) await takeInto("this store");
  expect(watch.fault).toContain("clears after 10 minutes in which new checkpoints arrive");
  await takeInto("this store");
  expect(watch.fault).toBeUndefined();
});
