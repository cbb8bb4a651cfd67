/** A copy has everything under another key, also after an interruption at any write, and a marked store opens no generation. */
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { guardWrites } from "../guarded-object-store.ts";
import { listCheckpoints } from "../manifest/list-checkpoints.ts";
import { readLatestGenerationRecord, openGeneration } from "../manifest/generation.ts";
import { finishedKey, manifestKey, noticeKey, ownerKey, pinKey, trashKey } from "../manifest/keys.ts";
import { chunkKeyOf, type Manifest } from "../manifest/manifest.ts";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import type { ObjectStore } from "../object-store.ts";
import { verifyCheckpoint } from "../restoring/verify.ts";
import { type KeyRing, newKeyRing } from "../sealing/key-ring.ts";
import { SealedObjectStore } from "../sealing/sealed-object-store.ts";
import { UnsealedObjectStore } from "../sealing/unsealed-object-store.ts";
import { takeCheckpoint } from "../taking/take.ts";
import { sampleFacts, writeSampleImage } from "../testing/sample.ts";
import { MoveCheckingObjectStore } from "./move-checking-object-store.ts";
import { markMoved, recordIncomingMove } from "./move-records.ts";
import { StoreCopy } from "./store-copy.ts";

type Mode = KeyRing["mode"] | "plain";

const OPENING = { floor: "1", generation: 1, parent: 0, reason: "test", atMs: 1, by: "ann" };
const MOVED = { code: "object-store-moved", message: expect.stringContaining("memory:next") };
const RECORD = Buffer.from('{"fmt":1}');
let scratch = "";
beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), "patina-moving-"));
  await writeSampleImage(join(scratch, "image"), 200_000);
});
afterAll(() => rm(scratch, { recursive: true }));

/** `open` stands for a new process. */
function storeOf(mode: Mode) {
  const bucket = new MemoryObjectStore("bucket", Date.now);
  const ring = mode === "plain" ? undefined : newKeyRing(mode, randomBytes);
  const open = (inner: ObjectStore = bucket, cluster?: string): ObjectStore =>
    ring === undefined
      ? new UnsealedObjectStore(new MoveCheckingObjectStore(inner, cluster))
      : new SealedObjectStore(new MoveCheckingObjectStore(inner, cluster), { ring, entropy: randomBytes });
  return { bucket, open };
}

async function filled(mode: Mode) {
  const store = storeOf(mode);
  const [objects, path] = [store.open(), join(scratch, "image")];
  const limits = { chunkBytes: 65_536 };
  const manifest = await takeCheckpoint({ objects, cluster: "iad", path, facts: sampleFacts(), limits });
  await openGeneration(objects, "iad", OPENING);
  return { ...store, objects, manifest };
}

const findingsIn = async (objects: ObjectStore, { id }: Manifest): Promise<unknown> =>
  (await verifyCheckpoint(objects, "iad", id, { data: true })).findings;

async function cut(bucket: ObjectStore, key: string): Promise<void> {
  const bytes = (await bucket.get(key)) ?? new Uint8Array();
  await bucket.delete(key);
  await bucket.putIfAbsent(key, bytes.subarray(0, 10));
}

describe.each([
  ["plain", "encrypted"],
  ["signed", "encrypted"],
  ["encrypted", "encrypted"],
  ["encrypted", "signed"],
] as const)("a copy from a %s to a %s store", (from, to) => {
  test("is whole after an interruption at any write, and changes nothing in the former one", async () => {
    const former = await filled(from);
    const before = await former.bucket.list("");
    for (let [allowed, isCut] = [0, true]; isCut; allowed++) {
      const next = storeOf(to);
      let writes = 0;
      const failing = guardWrites(next.bucket, async () => {
        if (writes++ >= allowed) throw new Error("interrupted");
      });
      isCut = await new StoreCopy(former.open(), next.open(failing)).copyMissing().then(
        () => false,
        () => true,
      );
      if ((await listCheckpoints(next.open(), "iad")).length > 0)
        expect(await findingsIn(next.open(), former.manifest)).toEqual([]);
      await new StoreCopy(former.open(), next.open()).copyMissing();
      expect(await findingsIn(next.open(), former.manifest)).toEqual([]);
      expect(await readLatestGenerationRecord(next.open(), "iad")).toMatchObject({ by: "ann" });
    }
    expect(await former.bucket.list("")).toEqual(before);
  });

  test.each(["manifest", "chunk"])("reports a damaged %s, and does not hide it", async (what) => {
    const { bucket, objects, manifest } = await filled(from);
    const [chunk = expect.unreachable()] = manifest.content.chunks;
    const key = what === "chunk" ? chunkKeyOf(objects, "iad", chunk) : manifestKey("iad", manifest.id);
    await cut(bucket, key);
    const next = storeOf(to);
    const copy = new StoreCopy(objects, next.open());
    await copy.copyMissing();
    expect(copy.copied.findings).toMatchObject([{ object: key }]);
    expect(await findingsIn(next.open(), manifest)).toHaveLength(1);
  });

  test("takes a damaged chunk from another object with its content", async () => {
    const { bucket, objects, manifest } = await filled(from);
    const [chunk = expect.unreachable()] = manifest.content.chunks;
    const key = chunkKeyOf(objects, "iad", chunk);
    await objects.putIfAbsent(
      chunkKeyOf(objects, "iad", { ...chunk, copy: 1 }),
      (await objects.get(key)) ?? Buffer.of(),
    );
    await cut(bucket, key);
    const next = storeOf(to);
    await new StoreCopy(objects, next.open()).copyMissing();
    expect(await findingsIn(next.open(), manifest)).toEqual([]);
  });
});

describe.each(["plain", "encrypted"] as const)("a %s store that is marked as moved", (mode) => {
  test("is refused by each new process, also with one mark lost, until both are deleted", async () => {
    const { bucket, open } = await filled(mode);
    await markMoved(bucket, "memory:next");
    await bucket.delete("sealing/moved-1.json");
    const objects = open();
    await expect(listCheckpoints(objects, "iad")).rejects.toMatchObject(MOVED);
    await cut(bucket, "sealing/moved-2.json");
    await expect(listCheckpoints(objects, "iad")).rejects.toMatchObject({ code: MOVED.code });
    await bucket.delete("sealing/moved-2.json");
    expect(await listCheckpoints(objects, "iad")).toHaveLength(1);
  });

  test("neither opens nor shows a generation to a process that came before the mark", async () => {
    const { bucket, objects, open } = await filled(mode);
    const reader = open();
    await listCheckpoints(reader, "iad");
    await markMoved(bucket, "memory:next");
    await expect(openGeneration(objects, "iad", { ...OPENING, generation: 2 })).rejects.toMatchObject(MOVED);
    expect(await bucket.list("v1/iad/epochs/")).toHaveLength(1);
    await expect(readLatestGenerationRecord(reader, "iad")).rejects.toMatchObject(MOVED);
  });

  test("fails a restore whose record is written just after the mark", async () => {
    const { bucket, open } = await filled(mode);
    const overtaken = open(guardWrites(bucket, async () => markMoved(bucket, "memory:next")));
    await expect(openGeneration(overtaken, "iad", { ...OPENING, generation: 2 })).rejects.toMatchObject(MOVED);
  });

  test("fails the write of a base or a lasting record by a process that came before the mark", async () => {
    const { bucket, open, manifest } = await filled(mode);
    const lasting = [manifestKey("iad", manifest.id), ownerKey("iad", 1), noticeKey("iad", "a".repeat(32))];
    const writers = lasting.map((key) => ({ key, objects: open() }));
    const other = open();
    for (const objects of [other, ...writers.map((it) => it.objects)]) await listCheckpoints(objects, "iad");
    await markMoved(bucket, "memory:next");
    for (const { key, objects } of writers)
      await expect(objects.putIfAbsent(key, RECORD), key).rejects.toMatchObject(MOVED);
    expect(await other.putIfAbsent(finishedKey("iad", 1), RECORD)).toBe("created");
  });
});

test("a slow listing from before the mark does not make a process forget the mark", async () => {
  const { bucket } = storeOf("plain");
  let listings = 0;
  const objects: ObjectStore = new MoveCheckingObjectStore({
    ...guardWrites(bucket, async () => undefined),
    async list(prefix) {
      const listed = await bucket.list(prefix);
      if (++listings > 1) return listed;
      await markMoved(bucket, "memory:next");
      await expect(objects.list("sealing/")).rejects.toMatchObject(MOVED);
      return listed;
    },
  });
  expect(await objects.list("sealing/")).toEqual([]);
  await expect(objects.putIfAbsent(trashKey("iad", 1, "run"), RECORD)).rejects.toMatchObject(MOVED);
});

test.each(["plain", "encrypted"] as const)(
  "one cluster's marker in a %s store stops only that cluster",
  async (mode) => {
    const { bucket, open } = await filled(mode);
    const [sealing, running] = [await bucket.list("sealing/"), open(bucket, "iad")];
    await listCheckpoints(running, "iad");
    await markMoved(bucket, "memory:next", "iad");
    expect(await bucket.list("sealing/")).toEqual(sealing);
    await expect(listCheckpoints(open(bucket, "iad"), "iad")).rejects.toMatchObject(MOVED);
    await expect(openGeneration(running, "iad", { ...OPENING, generation: 2 })).rejects.toMatchObject(MOVED);
    await openGeneration(open(bucket, "iad-2"), "iad-2", OPENING);
  },
);

test.each([{ only: "iad" }, { except: ["iad-2"] }])(
  "a copy of %o has no other cluster, and no marker",
  async (which) => {
    const [{ bucket, objects, manifest }, next] = [await filled("encrypted"), storeOf("encrypted")];
    await openGeneration(objects, "iad-2", OPENING);
    await markMoved(bucket, "memory:next", "iad");
    await new StoreCopy(objects, next.open(), which).copyMissing();
    expect(await findingsIn(next.open(next.bucket, "iad"), manifest)).toEqual([]);
    expect(await next.bucket.list("v1/iad-2/")).toEqual([]);
  },
);

test("of two moves at once, only one marks the store", async () => {
  const { bucket } = storeOf("plain");
  const outcomes = await Promise.allSettled(["memory:a", "memory:b"].map(async (to) => markMoved(bucket, to)));
  expect(outcomes.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
});

test("a new store opens no generation until the move is done", async () => {
  const { bucket, open } = storeOf("encrypted");
  await recordIncomingMove(bucket, "begun", "memory:former");
  await expect(openGeneration(open(), "iad", OPENING)).rejects.toMatchObject({ code: "store-differs" });
  await recordIncomingMove(bucket, "done", "memory:former");
  expect(await openGeneration(open(), "iad", OPENING)).toMatchObject({ generation: 1 });
});

test("a copy publishes no manifest if a chunk reads back differently", async () => {
  const { objects, manifest } = await filled("plain");
  const target = storeOf("plain").open();
  for (const chunk of manifest.content.chunks.slice(-1))
    await target.putIfAbsent(chunkKeyOf(target, "iad", chunk), Buffer.from("damaged"));
  await expect(new StoreCopy(objects, target).copyMissing()).rejects.toMatchObject({ code: "checkpoint-damaged" });
  expect(await listCheckpoints(target, "iad")).toEqual([]);
});

test("a copy leaves out trash lists, pins and damaged revocation notices", async () => {
  const { objects, bucket, manifest } = await filled("signed");
  const notice = noticeKey("iad", "a".repeat(32));
  const keys = [trashKey("iad", 1, "run"), pinKey("iad", manifest.id, 0), notice];
  for (const key of keys) await objects.putIfAbsent(key, RECORD);
  await cut(bucket, notice);
  const target = storeOf("signed").open();
  const copy = new StoreCopy(objects, target);
  await copy.copyMissing();
  for (const key of keys) expect(await target.head(key), key).toBeUndefined();
  expect(copy.copied).toMatchObject({ checkpoints: 1, findings: [{ object: notice }] });
});
