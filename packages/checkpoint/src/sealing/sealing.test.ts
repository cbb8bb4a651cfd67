/**
 * A sealed store works like any other with its key, cannot be read or forged without it, and stays usable during a key
 * rotation.
 */
import { randomBytes } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { asAppError } from "@patina/base";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { readManifest } from "../manifest/catalog.ts";
import { fetchContent } from "../restoring/fetch-content.ts";
import { readLatestGenerationRecord, openGeneration } from "../manifest/generation.ts";
import { chunkKey, generationKey, manifestKey } from "../manifest/keys.ts";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import type { Manifest } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { openCheckpointStore } from "../open-object-store.ts";
import { type Pack, packInCallingThread } from "../taking/chunk-codec.ts";
import { takeCheckpoint } from "../taking/take.ts";
import { OBJECT_STORE_CASES } from "../testing/object-store-suite.ts";
import { sampleFacts, writeSampleImage } from "../testing/sample.ts";
import { verifyCheckpoint } from "../restoring/verify.ts";
import { type KeyRing, newKeyRing, readKeyRing, withNewKey } from "./key-ring.ts";
import { SealedObjectStore } from "./sealed-object-store.ts";
import { retireOldKeys, rewrapStoreKey } from "./key-rotation.ts";
import { UnsealedObjectStore } from "./unsealed-object-store.ts";

const MODES = ["signed", "encrypted"] as const;
const OPENING = { floor: "1", generation: 1, parent: 0, reason: "test", atMs: 1, by: "ann" };
let scratch = "";
let imagePath = "";
let image: Uint8Array = new Uint8Array();
beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), "patina-sealing-"));
  imagePath = join(scratch, "image");
  image = await writeSampleImage(imagePath, 200_000);
});
afterAll(() => rm(scratch, { recursive: true }));

const sealed = (bucket: ObjectStore, ring: KeyRing): ObjectStore =>
  new SealedObjectStore(bucket, { ring, entropy: randomBytes });

const take = (objects: ObjectStore): Promise<Manifest> =>
  takeCheckpoint({ objects, cluster: "iad", path: imagePath, facts: sampleFacts(), limits: { chunkBytes: 65_536 } });

/** A bucket with a checkpoint and a generation. */
async function filled(mode: KeyRing["mode"]) {
  const bucket = new MemoryObjectStore("bucket", Date.now);
  const ring = newKeyRing(mode, randomBytes);
  const objects = sealed(bucket, ring);
  const manifest = await take(objects);
  await openGeneration(objects, "iad", OPENING);
  return { bucket, ring, objects, manifest };
}

async function replace(bucket: ObjectStore, key: string, bytes: Uint8Array): Promise<void> {
  await bucket.delete(key);
  await bucket.putIfAbsent(key, bytes);
}

async function empty(bucket: ObjectStore): Promise<void> {
  for (const { key } of await bucket.list("")) await bucket.delete(key);
}

async function findingsIn(objects: ObjectStore): Promise<unknown> {
  return (await verifyCheckpoint(objects, "iad", "latest", { data: true })).findings;
}

describe.each(MODES)("a %s store that is emptied while an agent runs", (mode) => {
  test("gets its key back with the agent's next write", async () => {
    const { bucket, ring, objects } = await filled(mode);
    await empty(bucket);
    await take(objects);
    expect(await findingsIn(sealed(bucket, ring))).toEqual([]);
  });

  test.each(["reads", "writes"])(
    "may get a new key from another process, with which the agent then %s",
    async (what) => {
      const { bucket, ring, objects } = await filled(mode);
      await empty(bucket);
      const other = sealed(bucket, ring);
      await openGeneration(other, "iad", OPENING);
      const [writer, reader] = what === "reads" ? [other, objects] : [objects, other];
      await take(writer);
      expect(await findingsIn(reader)).toEqual([]);
    },
  );

  test("fails the upload that is under way, and takes the next", async () => {
    const { bucket, ring, objects } = await filled(mode);
    await empty(bucket);
    let packed = 0;
    const pack: Pack = async (plain) => {
      if (++packed === 3) await empty(bucket);
      return packInCallingThread(plain);
    };
    const limits = { chunkBytes: 65_536, concurrency: 1 };
    const cut = takeCheckpoint({ objects, cluster: "iad", path: imagePath, facts: sampleFacts(), limits, pack });
    await expect(cut).rejects.toThrow("during the upload");
    await take(sealed(bucket, ring));
    expect(await findingsIn(objects)).toEqual([]);
  });

  test("does not get a retired key back", async () => {
    const { bucket, ring } = await filled(mode);
    let inFile = ring;
    const objects = new SealedObjectStore(bucket, { ring, rereadRing: async () => inFile, entropy: randomBytes });
    await take(objects);
    inFile = { ...ring, keys: withNewKey(ring, randomBytes).keys.slice(0, 1) };
    await empty(bucket);
    await take(objects);
    expect(await findingsIn(sealed(bucket, inFile))).toEqual([]);
    await expect(findingsIn(sealed(bucket, ring))).rejects.toMatchObject({ code: "sealing-key-wrong" });
  });

  test("does not get a retired key back if the key file is lost after the rotation", async () => {
    const { bucket, ring } = await filled(mode);
    const keyFile = join(scratch, `rotated-${mode}.json`);
    await writeFile(keyFile, JSON.stringify(ring));
    const objects = new SealedObjectStore(bucket, {
      ring,
      rereadRing: () => readKeyRing(keyFile),
      entropy: randomBytes,
    });
    await take(objects);
    const rotated = withNewKey(ring, randomBytes);
    await writeFile(keyFile, JSON.stringify(rotated));
    await rewrapStoreKey(bucket, rotated, randomBytes);
    await retireOldKeys(bucket, rotated);
    await take(objects);

    await rm(keyFile);
    await empty(bucket);
    await take(objects);
    expect(await findingsIn(sealed(bucket, rotated))).toEqual([]);
    await expect(findingsIn(sealed(bucket, ring))).rejects.toMatchObject({ code: "sealing-key-wrong" });
  });

  test("is left alone if an unsealed store has taken its place", async () => {
    const { bucket, objects } = await filled(mode);
    await empty(bucket);
    await take(bucket);
    await expect(openGeneration(objects, "iad", OPENING)).rejects.toMatchObject({ code: "sealing-mismatch" });
    expect(await findingsIn(new UnsealedObjectStore(bucket))).toEqual([]);
  });
});

for (const mode of MODES) {
  describe(`a store that is ${mode}`, () => {
    for (const { name, run } of OBJECT_STORE_CASES) {
      test(name, () => run(sealed(new MemoryObjectStore("inner", Date.now), newKeyRing(mode, randomBytes))));
    }

    test("returns a verified checkpoint to every reader with the key", async () => {
      const { bucket, ring, manifest } = await filled(mode);
      const other = sealed(bucket, ring);
      await fetchContent(other, await readManifest(other, "iad", "latest"), join(scratch, `back-${mode}`));
      for (const data of [false, true]) {
        expect((await verifyCheckpoint(other, "iad", manifest.id, { data })).findings).toEqual([]);
      }
      const before = (await bucket.list("")).length;
      await take(other); // The second time, all objects already exist.
      expect((await bucket.list("")).length).toBe(before);
    });

    test("refuses a manifest or generation that was planted, moved or copied from another store", async () => {
      const { bucket, ring, objects, manifest } = await filled(mode);
      const foreign = await filled(mode);
      const key = manifestKey("iad", manifest.id);
      const genuine = (await bucket.get(key)) ?? new Uint8Array();
      const plain = new MemoryObjectStore("plain");
      await take(plain);
      const plants = [await plain.get(key), await foreign.bucket.get(key), Buffer.from("{}"), new Uint8Array()];
      for (const planted of plants) {
        await replace(bucket, key, planted ?? new Uint8Array());
        await expect(readManifest(objects, "iad", manifest.id)).rejects.toMatchObject({
          code: "checkpoint-forged",
          details: { object: key },
        });
      }
      await replace(bucket, key, genuine);
      await bucket.putIfAbsent(generationKey("iad", 2), (await bucket.get(generationKey("iad", 1))) ?? genuine);
      await expect(readLatestGenerationRecord(sealed(bucket, ring), "iad")).rejects.toMatchObject({
        code: "checkpoint-forged",
      });
    });

    test("detects one flipped bit in any object", async () => {
      const { bucket, ring } = await filled(mode);
      for (const { key } of await bucket.list("v1/")) {
        const genuine = (await bucket.get(key)) ?? new Uint8Array();
        for (const at of [0, 20, genuine.length >> 1, genuine.length - 1]) {
          await replace(bucket, key, genuine.with(at, (genuine[at] ?? 0) ^ 1));
          const store = sealed(bucket, ring);
          const report = await verifyCheckpoint(store, "iad", "latest", { data: true });
          const generation = await readLatestGenerationRecord(store, "iad").catch(
            (error: unknown) => asAppError(error).code,
          );
          const seen = [...report.findings.map(({ object }) => object), generation === "checkpoint-forged" ? key : ""];
          expect(seen, `${key} at ${at}`).toContain(key);
        }
        await replace(bucket, key, genuine);
      }
    });

    test("reports a wrong or missing key before any download", async () => {
      const { bucket, ring } = await filled(mode);
      const gets: string[] = [];
      const spied: ObjectStore = Object.assign(Object.create(bucket) as ObjectStore, {
        url: bucket.url,
        list: (prefix: string) => bucket.list(prefix),
        get: (key: string) => (gets.push(key), bucket.get(key)),
      });
      const other = newKeyRing(mode, randomBytes);
      const disguised = { ...other, keys: [{ id: ring.keys[0]?.id ?? "", key: other.keys[0]?.key ?? "" }] };
      for (const wrong of [other, disguised, { ...ring, names: other.names }]) {
        await expect(readManifest(sealed(spied, wrong), "iad", "latest")).rejects.toMatchObject({
          code: "sealing-key-wrong",
        });
      }
      await expect(readManifest(new UnsealedObjectStore(spied), "iad", "latest")).rejects.toMatchObject({
        code: "sealing-key-missing",
      });
      expect(new Set(gets)).toEqual(new Set(["sealing/0000000001.json", "sealing/0000000002.json"]));
    });

    test("refuses a key file of the other mode, and a key file refuses an unsealed store", async () => {
      const { bucket, ring } = await filled(mode);
      const otherMode = mode === "signed" ? "encrypted" : "signed";
      const plain = new MemoryObjectStore("plain");
      await take(plain);
      for (const store of [sealed(bucket, { ...ring, mode: otherMode }), sealed(plain, ring)]) {
        await expect(readManifest(store, "iad", "latest")).rejects.toMatchObject({ code: "sealing-mismatch" });
      }
    });

    test("is readable with the old and the new key during a rotation, and only with the new one afterwards", async () => {
      const { bucket, ring, objects, manifest } = await filled(mode);
      const both = withNewKey(ring, randomBytes);
      await rewrapStoreKey(bucket, both, randomBytes);
      await rewrapStoreKey(bucket, both, randomBytes); // The second call changes nothing.
      expect((await bucket.list("sealing/")).length).toBe(4);
      const alone = { ...both, keys: both.keys.slice(0, 1) };
      for (const reader of [objects, sealed(bucket, ring), sealed(bucket, both), sealed(bucket, alone)]) {
        expect((await verifyCheckpoint(reader, "iad", manifest.id, { data: true })).findings).toEqual([]);
      }
      await retireOldKeys(bucket, both);
      await objects.putIfAbsent("late", Buffer.from("x")); // A running agent whose key file missed the rotation.
      expect(await sealed(bucket, alone).get("late")).toBeDefined();
      expect((await readManifest(sealed(bucket, alone), "iad", "latest")).id).toBe(manifest.id);
      await expect(readManifest(sealed(bucket, ring), "iad", "latest")).rejects.toMatchObject({
        code: "sealing-key-wrong",
      });
    });
  });
}

test("an encrypted store reveals neither content nor hashes", async () => {
  const { bucket, manifest } = await filled("encrypted");
  const hashes = manifest.content.chunks.map(({ id }) => id);
  for (const { key } of await bucket.list("")) {
    const bytes = Buffer.from((await bucket.get(key)) ?? []);
    for (const word of ["machines", 'iad"', "takenAtMs", Buffer.from(image.subarray(0, 16))]) {
      expect(bytes.includes(word), key).toBe(false);
    }
    expect(hashes.filter((hash) => key.includes(hash))).toEqual([]);
  }
});

test("a signed store keeps data unchanged under its own hash", async () => {
  const { bucket, manifest } = await filled("signed");
  const plain = new MemoryObjectStore("plain");
  await take(plain);
  const key = chunkKey("iad", manifest.content.chunks[0]?.id ?? "", manifest.content.chunks[0]?.copy);
  expect(await bucket.get(key)).toEqual(await plain.get(chunkKey("iad", manifest.content.chunks[0]?.id ?? "")));
});

test("concurrent first writers of a store all get the same key", async () => {
  const bucket = new MemoryObjectStore("bucket");
  const ring = newKeyRing("encrypted", randomBytes);
  const writers = Array.from({ length: 10 }, () => sealed(bucket, ring));
  await Promise.all(writers.map((store, i) => store.putIfAbsent(`a/${i}`, Buffer.from("x"))));
  for (const [i] of writers.entries()) expect(await sealed(bucket, ring).get(`a/${i}`)).toBeDefined();
});

test("a key file is read as written, and an invalid one is refused without quoting it", async () => {
  const ring = newKeyRing("encrypted", randomBytes);
  const path = join(scratch, "key.json");
  await writeFile(path, JSON.stringify(ring));
  expect(await readKeyRing(path)).toEqual(ring);
  const secret = ring.keys[0]?.key ?? "";
  for (const text of [
    `{"key": "${secret}"`,
    JSON.stringify({ ...ring, keys: [{ id: "x", key: `${secret}0` }] }),
    "[]",
  ]) {
    await writeFile(path, text);
    const attempt = openCheckpointStore("memory:any", { keyFile: path, entropy: randomBytes });
    await expect(attempt).rejects.toMatchObject({
      code: "config-invalid",
      message: expect.not.stringContaining(secret),
    });
  }
});
