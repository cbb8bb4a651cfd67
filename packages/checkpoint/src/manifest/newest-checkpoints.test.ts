/** The newest manifests are found with a few lists, whenever the region has stopped. */
import { expect, test, vi } from "vitest";
import { openObjectStore } from "../open-object-store.ts";
import { manifestIdFor, manifestKey } from "./keys.ts";
import { readNewestManifests } from "./newest-checkpoints.ts";

const [HOUR, DAY] = [3_600_000, 86_400_000];
const BEGAN_MS = Date.UTC(2026, 0, 1);

test.each([
  { checkpoints: 30_000, downForMs: 0, lists: 1 },
  { checkpoints: 5, downForMs: 30 * DAY, lists: 2 },
  { checkpoints: 1000, downForMs: 2 * HOUR, lists: 6 },
  { checkpoints: 30_000, downForMs: 2 * HOUR, lists: 10 },
  { checkpoints: 30_000, downForMs: 900 * DAY, lists: 18 },
])("$checkpoints checkpoints that ended $downForMs ms ago take up to $lists lists", async (given) => {
  const objects = openObjectStore(`memory:newest-${given.checkpoints}-${given.downForMs}`);
  const keyAt = (takenAtMs: number, generation = 1): string =>
    manifestKey("iad", manifestIdFor({ generation, takenAtMs, level: "d0" }, "0".repeat(64)));
  const lastMs = BEGAN_MS + (given.checkpoints - 1) * 10_000;
  const nowMs = lastMs + given.downForMs;
  for (let atMs = BEGAN_MS; atMs <= lastMs; atMs += 10_000) await objects.putIfAbsent(keyAt(atMs), new Uint8Array(1));
  for (const other of [keyAt(nowMs + DAY), keyAt(nowMs, 2)]) await objects.putIfAbsent(other, new Uint8Array(1));
  const [list, get] = [vi.spyOn(objects, "list"), vi.spyOn(objects, "get")];
  await readNewestManifests(objects, { cluster: { name: "iad", generation: 1 }, sinceMs: 0, nowMs });
  expect(get.mock.calls[0]).toEqual([keyAt(lastMs)]);
  expect(get.mock.calls.length).toBeLessThanOrEqual(64);
  expect(list.mock.calls.length).toBeLessThanOrEqual(given.lists);
});
