/** Taking, listing and verifying checkpoints, with intact and with damaged objects. */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { markDamaged, obsoleteDamageMarks } from "./gc/damage-marks.ts";
import { readManifest } from "./manifest/catalog.ts";
import { listCheckpoints } from "./manifest/list-checkpoints.ts";
import { readChain } from "./manifest/read-chain.ts";
import { readLatestGenerationRecord, openGeneration } from "./manifest/generation.ts";
import { chunkKey, manifestKey } from "./manifest/keys.ts";
import { manifestHoldings } from "./manifest/holdings-text.ts";
import { type Manifest, manifestBytes } from "./manifest/manifest.ts";
import { MemoryObjectStore } from "./memory/memory-object-store.ts";
import type { Progress } from "./progress.ts";
import { takeCheckpoint } from "./taking/take.ts";
import { fetchContent } from "./restoring/fetch-content.ts";
import { sampleFacts, writeSampleImage } from "./testing/sample.ts";
import { markUnrestorable, verifyCheckpoint } from "./restoring/verify.ts";

const LIMITS = { chunkBytes: 64 * 1024, concurrency: 4 };
let scratch = "";
let imagePath = "";
let objects = new MemoryObjectStore();

beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), "patina-checkpoint-"));
  imagePath = join(scratch, "image.db");
  await writeSampleImage(imagePath, 1_000_000);
});
afterAll(() => rm(scratch, { recursive: true }));
beforeEach(() => void (objects = new MemoryObjectStore()));

const take = (facts = sampleFacts()): Promise<Manifest> =>
  takeCheckpoint({ objects, cluster: "iad", path: imagePath, facts, limits: LIMITS });

describe("taking a checkpoint", () => {
  test("publishes a manifest that is read back unchanged, with the time in its id", async () => {
    const manifest = await take();
    expect(manifest.id).toMatch(/^g000001-20261122T201345\.123Z-base-[0-9a-f]{16}$/);
    expect(manifest.content.chunks).toHaveLength(16);
    expect(await readManifest(objects, "iad", "latest")).toEqual(manifest);
    expect(await readManifest(objects, "iad", manifest.id)).toEqual(manifest);
    expect(manifestHoldings(manifest)).toEqual(sampleFacts().holdings);
    expect(BigInt(manifest.hlc)).toBe(sampleFacts().hlc);
  });

  test("does not upload an unchanged image again", async () => {
    await take();
    const before = (await objects.list("v1/iad/img/")).length;
    await take(sampleFacts({ takenAtMs: sampleFacts().takenAtMs + 60_000 }));
    expect(await objects.list("v1/iad/img/")).toHaveLength(before);
    expect(await listCheckpoints(objects, "iad")).toHaveLength(2);
  });

  test("two equal checkpoints taken at once become one", async () => {
    const [one, two] = await Promise.all([take(), take()]);
    expect(one).toEqual(two);
    expect(await listCheckpoints(objects, "iad")).toHaveLength(1);
  });

  test("replaces a chunk that an earlier upload left truncated", async () => {
    const manifest = await take();
    await damage(manifest, 3, (bytes) => bytes.subarray(0, 10));
    await take(sampleFacts({ takenAtMs: sampleFacts().takenAtMs + 60_000 }));
    expect((await verifyCheckpoint(objects, "iad", manifest.id, { data: true })).findings).toEqual([]);
  });

  test("uploads a chunk again whose object is damaged, which also repairs older checkpoints", async () => {
    const at = (n: number) => sampleFacts({ takenAtMs: sampleFacts().takenAtMs + n * 60_000 });
    const manifest = await take();
    const key = await damage(manifest, 3, (bytes) => Buffer.from(bytes).fill(7, 100, 200));
    const found = await verifyCheckpoint(objects, "iad", manifest.id, { data: true });
    expect(found).toMatchObject({ findings: [{ object: key, problem: "damaged" }], spared: [] });
    for (let time = 0; time < 2; time++) await markDamaged(objects, "iad", found.findings);
    expect(await objects.list("v1/iad/damaged/")).toHaveLength(1);
    const repairing = await take(at(2));
    expect(repairing.content.chunks.map(({ copy }) => copy)).toEqual(
      repairing.content.chunks.map((_, n) => (n === 3 ? 1 : undefined)),
    );
    expect(await verifyCheckpoint(objects, "iad", repairing.id, { data: true })).toMatchObject({
      findings: [],
      spared: [],
    });
    const report = await verifyCheckpoint(objects, "iad", manifest.id, { data: true });
    expect(report).toMatchObject({ findings: [], spared: [{ object: key, problem: "damaged" }] });
    await fetchContent(objects, manifest, join(scratch, "back"));
    expect((await readFile(join(scratch, "back"))).equals(await readFile(imagePath))).toBe(true);
    await objects.delete(key);
    expect((await verifyCheckpoint(objects, "iad", manifest.id, { data: false })).findings).toEqual([]);
    expect(await obsoleteDamageMarks(objects, "iad")).toEqual([expect.stringContaining("/damaged/")]);
  });

  test("the marker of an unrestorable checkpoint is kept for as long as the checkpoint exists", async () => {
    const { id } = await take();
    await markUnrestorable(objects, "iad", id);
    expect(await obsoleteDamageMarks(objects, "iad")).toEqual([]);
    await objects.delete(manifestKey("iad", id));
    expect(await obsoleteDamageMarks(objects, "iad")).toEqual([expect.stringContaining(id)]);
  });

  test("missing chunks and damaged manifests are not marked", async () => {
    const manifest = await take();
    const missing = { object: chunkKey("iad", "ab".repeat(32)), problem: "missing", expected: "", got: "" } as const;
    const record = { object: manifestKey("iad", manifest.id), problem: "damaged", expected: "", got: "" } as const;
    await markDamaged(objects, "iad", [missing, record]);
    expect(await objects.list("v1/iad/damaged/")).toEqual([]);
  });

  test("accepts an empty image, and one smaller than a chunk", async () => {
    for (const size of [0, 1, LIMITS.chunkBytes]) {
      const path = join(scratch, `image-${size}`);
      await writeSampleImage(path, size);
      const facts = sampleFacts({ takenAtMs: size });
      const manifest = await takeCheckpoint({ objects, cluster: "iad", path, facts, limits: LIMITS });
      expect(manifest.content.chunks).toHaveLength(size === 0 ? 0 : 1);
    }
  });

  test("reports its progress, and publishes last", async () => {
    const seen: Progress[] = [];
    await takeCheckpoint({
      objects,
      cluster: "iad",
      path: imagePath,
      facts: sampleFacts(),
      limits: LIMITS,
      onProgress: (progress) => seen.push(progress),
    });
    expect(seen.map(({ phase }) => phase)).toEqual([...Array<string>(16).fill("upload"), "publish", "done"]);
    expect(seen.at(-1)).toEqual({ phase: "done", done: 1_000_000, total: 1_000_000 });
  });

  test("fails if the store changes the manifest that it acknowledged", async () => {
    const put = objects.putIfAbsent.bind(objects);
    objects.putIfAbsent = (key, bytes) => put(key, key.includes("/m/") ? bytes.subarray(1) : bytes);
    await expect(take()).rejects.toMatchObject({ code: "object-store" });
  });

  test("refuses facts that a manifest cannot record", async () => {
    await expect(take(sampleFacts({ digest: "not hex" }))).rejects.toMatchObject({ code: "bad-request" });
    await expect(take(sampleFacts({ takenAtMs: 0.5 }))).rejects.toMatchObject({ code: "bad-request" });
  });
});

describe("the catalog", () => {
  test("lists checkpoints by time, and names the existing ones if the requested one is unknown", async () => {
    const start = sampleFacts().takenAtMs;
    const late = await take(sampleFacts({ takenAtMs: start + 3_600_000 }));
    const early = await take();
    expect((await listCheckpoints(objects, "iad")).map(({ id, takenAtMs }) => [id, takenAtMs])).toEqual([
      [early.id, start],
      [late.id, start + 3_600_000],
    ]);
    expect((await readManifest(objects, "iad", "latest")).id).toBe(late.id);
    for (const id of ["20200101T000000.000Z-0123456789abcdef", "yesterday", "../../etc/passwd"]) {
      const unknown = readManifest(objects, "iad", id);
      await expect(unknown).rejects.toMatchObject({ code: "checkpoint-unknown" });
      await expect(unknown).rejects.toThrow(new RegExp(`${late.id}, ${early.id}`));
    }
    await expect(readManifest(objects, "fra", "latest")).rejects.toThrow(/there is none/);
  });

  test("refuses a manifest with any changed byte, and names it", async () => {
    const { id } = await take();
    const key = manifestKey("iad", id);
    const whole = (await objects.get(key)) ?? new Uint8Array();
    const step = Math.ceil(whole.length / 60);
    for (let at = 0; at < whole.length; at += step) {
      const flipped = whole.slice();
      flipped[at] = (flipped[at] ?? 0) ^ 1;
      await replace(key, flipped);
      await expect(readManifest(objects, "iad", id)).rejects.toMatchObject({
        code: "checkpoint-damaged",
        details: { object: key },
      });
    }
    await replace(key, whole.subarray(0, whole.length - 1));
    await expect(readManifest(objects, "iad", "latest")).rejects.toMatchObject({ code: "checkpoint-damaged" });
  });

  test("refuses a manifest stored under another cluster's name or another id", async () => {
    const manifest = await take();
    await objects.putIfAbsent(manifestKey("fra", manifest.id), manifestBytes(manifest));
    await expect(readManifest(objects, "fra", manifest.id)).rejects.toThrow(/expected cluster fra, got iad/);
    const other = manifest.id.replace(/.$/, (digit) => (digit === "0" ? "1" : "0"));
    await objects.putIfAbsent(manifestKey("iad", other), manifestBytes(manifest));
    await expect(readManifest(objects, "iad", other)).rejects.toMatchObject({ code: "checkpoint-damaged" });
  });
});

describe("verifying a checkpoint", () => {
  test("finds no problem in an intact one", async () => {
    const manifest = await take();
    for (const data of [false, true]) {
      const report = await verifyCheckpoint(objects, "iad", "latest", { data });
      expect(report).toEqual({ chain: [manifest], objects: 17, findings: [], spared: [] });
    }
  });

  test("names each missing, truncated or changed object, and what was expected", async () => {
    const manifest = await take();
    const keys = [1, 2, 3].map((index) => chunkKey("iad", manifest.content.chunks[index]?.id ?? ""));
    await objects.delete(keys[0] ?? "");
    await damage(manifest, 2, (bytes) => bytes.subarray(0, 100));
    await damage(manifest, 3, (bytes) => bytes.with(50, (bytes[50] ?? 0) ^ 1));
    const sizes = await verifyCheckpoint(objects, "iad", manifest.id, { data: false });
    expect(sizes.findings.map(({ object }) => object)).toEqual(keys.slice(0, 2).sort());
    const data = await verifyCheckpoint(objects, "iad", manifest.id, { data: true });
    expect(data.findings.map(({ object }) => object)).toEqual([...keys].sort());
    expect(data.findings.find(({ object }) => object === keys[0])).toMatchObject({
      problem: "missing",
      got: "nothing",
    });
    expect(data.findings.find(({ object }) => object === keys[1])).toMatchObject({ got: "100 bytes" });
  });

  test("reports a damaged manifest as a finding, and an unknown checkpoint as an error", async () => {
    const { id } = await take();
    await replace(manifestKey("iad", id), Buffer.from("{}"));
    const { findings } = await verifyCheckpoint(objects, "iad", id, { data: false });
    expect(findings).toMatchObject([{ object: manifestKey("iad", id), problem: "damaged" }]);
    await expect(verifyCheckpoint(objects, "fra", "latest", { data: false })).rejects.toThrow(/there is none/);
  });
});

describe("generations", () => {
  const opening = {
    floor: "115792089237316195",
    generation: 2,
    parent: 1,
    reason: "rollback",
    manifestId: "some-id",
    atMs: 1_700_000_000_000,
  };

  test("if two operators open the same generation, one succeeds, and the other learns what was opened", async () => {
    expect(await readLatestGenerationRecord(objects, "iad")).toBeUndefined();
    const opened = await Promise.allSettled(
      ["ann", "bob"].map((by) => openGeneration(objects, "iad", { ...opening, by })),
    );
    expect(opened.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
    const winner = await readLatestGenerationRecord(objects, "iad");
    const loser = winner?.by === "ann" ? "bob" : "ann";
    await expect(openGeneration(objects, "iad", { ...opening, by: loser })).rejects.toMatchObject({
      code: "checkpoint-conflict",
      message: expect.stringContaining(`opened by ${winner?.by} at 2023-11-14T22:13:20.000Z from some-id (rollback)`),
    });
  });

  test("opening a generation again after a lost acknowledgement succeeds", async () => {
    const first = await openGeneration(objects, "iad", { ...opening, by: "ann" });
    expect(await openGeneration(objects, "iad", { ...opening, by: "ann" })).toEqual(first);
  });

  test("the latest generation has the highest number, and every generation is higher than its parent", async () => {
    for (const generation of [2, 10, 9]) await openGeneration(objects, "iad", { ...opening, generation, by: "ann" });
    expect((await readLatestGenerationRecord(objects, "iad"))?.generation).toBe(10);
    const backwards = openGeneration(objects, "iad", { ...opening, parent: 2, by: "ann" });
    await expect(backwards).rejects.toMatchObject({ code: "bad-request" });
  });
});

async function damage(manifest: Manifest, index: number, change: (bytes: Uint8Array) => Uint8Array): Promise<string> {
  const key = chunkKey(manifest.cluster, manifest.content.chunks[index]?.id ?? "");
  await replace(key, change((await objects.get(key)) ?? new Uint8Array()));
  return key;
}

async function replace(key: string, bytes: Uint8Array): Promise<void> {
  await objects.delete(key);
  await objects.putIfAbsent(key, bytes);
}

describe("deltas", () => {
  const MINUTE = 60_000;
  const at = (minutes: number): number => sampleFacts().takenAtMs + minutes * MINUTE;
  const delta = (parent: Manifest, minutes: number, level: "d0" | "d1" = "d0"): Promise<Manifest> =>
    take(sampleFacts({ level, parent: parent.id, takenAtMs: at(minutes) }));

  test("are restored after their base and the deltas between, and are listed after them", async () => {
    const base = await take();
    const first = await delta(base, 1);
    const second = await delta(first, 2);
    const longer = await delta(base, 3, "d1");
    expect(await readChain(objects, "iad", second.id)).toEqual([base, first, second]);
    expect(await readChain(objects, "iad", "latest")).toEqual([base, longer]);
    expect((await listCheckpoints(objects, "iad")).map(({ id, level }) => [id, level])).toEqual([
      [base.id, "base"],
      [first.id, "d0"],
      [second.id, "d0"],
      [longer.id, "d1"],
    ]);
  });

  test("a time selects the newest checkpoint that is not after it", async () => {
    const base = await take();
    const first = await delta(base, 1);
    await delta(first, 2);
    const named = new Date(at(2) - 1).toISOString();
    expect((await readManifest(objects, "iad", named)).id).toBe(first.id);
    const before = new Date(at(-1)).toISOString();
    await expect(readManifest(objects, "iad", before)).rejects.toMatchObject({ code: "checkpoint-unknown" });
  });

  test("a time without a zone is refused, and one with an offset is accepted", async () => {
    const base = await take();
    const local = new Date(at(0)).toISOString().replace("Z", "");
    await expect(readManifest(objects, "iad", local)).rejects.toMatchObject({ code: "bad-request" });
    const later = new Date(at(0) + 2 * 3_600_000).toISOString().replace("Z", "+02:00");
    expect((await readManifest(objects, "iad", later)).id).toBe(base.id);
  });

  test("the latest checkpoint is not one dated in the future, unless there is no other", async () => {
    const clocked = new MemoryObjectStore("clocked", () => at(10));
    const taken = (n: number): Promise<Manifest> =>
      takeCheckpoint({
        objects: clocked,
        cluster: "iad",
        path: imagePath,
        facts: sampleFacts({ takenAtMs: at(n) }),
        limits: LIMITS,
      });
    const ahead = await taken(100_000);
    expect((await readManifest(clocked, "iad", "latest")).id).toBe(ahead.id);
    const right = await taken(9);
    expect((await readManifest(clocked, "iad", "latest")).id).toBe(right.id);
  });

  test("a checkpoint of a later generation is newer than all of earlier ones, whatever their times", async () => {
    const newer = await take(sampleFacts({ generation: 2 }));
    await take(sampleFacts({ takenAtMs: at(60) }));
    expect((await readManifest(objects, "iad", "latest")).id).toBe(newer.id);
  });

  test("a missing parent, or one that is not earlier, is reported as damage", async () => {
    const base = await take();
    const first = await delta(base, 1);
    await objects.delete(manifestKey("iad", base.id));
    await expect(readChain(objects, "iad", first.id)).rejects.toMatchObject({ code: "checkpoint-damaged" });
    const { findings } = await verifyCheckpoint(objects, "iad", first.id, { data: false });
    expect(findings).toMatchObject([{ object: manifestKey("iad", base.id), problem: "missing" }]);
    const orphan = await take(sampleFacts({ level: "d0", parent: "nothing", takenAtMs: at(3) }));
    await expect(readChain(objects, "iad", orphan.id)).rejects.toMatchObject({ code: "checkpoint-damaged" });
  });
});
