/** The copies of a cluster's records, and what readers make of them. */
import { AppError, must } from "@patina/base";
import { beforeEach, expect, test } from "vitest";
import { prune } from "../gc/prune.ts";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import { readLatestGenerationRecord, openGeneration } from "./generation.ts";
import { backUpAndRecreateRecords } from "./keep-records.ts";
import { generationKey, ownerKey, sparePrefix } from "./keys.ts";
import { authoritiesOf } from "./owner-records.ts";
import { claimStore } from "./owner.ts";

const DAY = 86_400_000;
const RECORD = { generation: 2, parent: 1, reason: "test", floor: "1234", atMs: 1, by: "ann" };
const KEY = generationKey("iad", 2);
let nowMs: number;
let objects: MemoryObjectStore;

beforeEach(() => {
  nowMs = Date.UTC(2026, 10, 24);
  objects = new MemoryObjectStore("records", () => nowMs);
});

async function replace(key: string, bytes: Uint8Array): Promise<void> {
  await objects.delete(key);
  await objects.putIfAbsent(key, bytes);
}

const spares = async (): Promise<number> => (await objects.list(sparePrefix("iad"))).length;

test("no flipped bit of a generation's record passes for another record", async () => {
  const record = await openGeneration(objects, "iad", RECORD);
  const intact = must(await objects.get(KEY), KEY);
  for (let bit = 0; bit < 8 * intact.length; bit++) {
    await replace(KEY, intact.with(bit >> 3, (intact[bit >> 3] ?? 0) ^ (1 << (bit % 8))));
    expect(await readLatestGenerationRecord(objects, "iad").catch(() => record), `bit ${bit}`).toEqual(record);
  }
});

test("the copy of an earlier release's record, which has no checksum, counts before a changed one", async () => {
  const record = { fmt: 1, cluster: "iad", manifestId: null, ...RECORD };
  await objects.putIfAbsent(KEY, Buffer.from(JSON.stringify(record)));
  expect(await backUpAndRecreateRecords(objects, "iad")).toEqual({ putBack: [], damaged: [] });
  await replace(KEY, Buffer.from(JSON.stringify({ ...record, floor: "1235" })));
  expect(await backUpAndRecreateRecords(objects, "iad")).toEqual({ putBack: [], damaged: [KEY] });
  expect(await readLatestGenerationRecord(objects, "iad")).toEqual(record);
});

test("an authority that is recorded while the records are missing joins those of the copies", async () => {
  await claimStore(objects, "iad", { authorities: ["first"], nodes: [] });
  await backUpAndRecreateRecords(objects, "iad");
  await objects.delete(ownerKey("iad", 1));
  expect(await claimStore(objects, "iad", { authorities: ["stranger"], nodes: [] })).toBe("foreign");
  expect(await claimStore(objects, "iad", { authorities: ["first", "second"], nodes: [] })).toBe("own");
  expect((await backUpAndRecreateRecords(objects, "iad")).putBack).toEqual([ownerKey("iad", 1)]);
  expect([...(await authoritiesOf(objects, "iad")).known]).toEqual(["first", "second"]);
});

test("a spare is written once a day and after a change, and pruning leaves the newest five", async () => {
  await backUpAndRecreateRecords(objects, "iad");
  expect(await spares()).toBe(0);
  await openGeneration(objects, "iad", RECORD);
  for (let hours = 0; hours < 240; hours++, nowMs += DAY / 24) await backUpAndRecreateRecords(objects, "iad");
  expect(await spares()).toBe(10);
  nowMs -= DAY / 2;
  await backUpAndRecreateRecords(objects, "iad", ["revoked"]);
  expect(await spares()).toBe(11);
  nowMs += 100 * DAY;
  await prune({ objects, cluster: "iad", policy: "standard", noted: [], by: "test", isDryRun: false, force: false });
  await objects.delete(KEY);
  expect([await spares(), (await readLatestGenerationRecord(objects, "iad"))?.generation]).toEqual([5, 2]);
});

test("copies replace archived records", async () => {
  const record = await openGeneration(objects, "iad", RECORD);
  await claimStore(objects, "iad", { authorities: ["first"], nodes: [] });
  await backUpAndRecreateRecords(objects, "iad");
  const get = objects.get.bind(objects);
  objects.get = async (object) => {
    if (object.includes("/spare/")) return get(object);
    throw new AppError("object-store-archived", "it is archived", { details: { object } });
  };
  expect([await readLatestGenerationRecord(objects, "iad"), [...(await authoritiesOf(objects, "iad")).known]]).toEqual([
    record,
    ["first"],
  ]);
});
