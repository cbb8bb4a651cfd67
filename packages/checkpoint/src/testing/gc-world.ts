/** A bucket of sample checkpoints, and the assertions that the tests of garbage collection share. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "vitest";
import { listCheckpoints } from "../manifest/list-checkpoints.ts";
import { readChain } from "../manifest/read-chain.ts";
import { chunkPrefix } from "../manifest/keys.ts";
import type { CheckpointFacts, Manifest } from "../manifest/manifest.ts";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import type { ObjectStore } from "../object-store.ts";
import { recordProof } from "../proof/proof.ts";
import { takeCheckpoint } from "../taking/take.ts";
import { sampleFacts, writeSampleImage } from "./sample.ts";
import { verifyCheckpoint } from "../restoring/verify.ts";
import { prune, type PruneOptions, type PruneReport } from "../gc/prune.ts";

export const HOUR = 3_600_000;
export const DAY = 24 * HOUR;
export const START = Date.UTC(2026, 0, 1);

/** Images of two chunks. Images of the same seed are equal, and so are their objects. */
const IMAGE_BYTES = 20_000;

/** A bucket with a clock, whose requests can be counted and interrupted. */
export class World {
  nowMs = START;
  readonly bucket = new MemoryObjectStore("world", () => this.nowMs);
  runs = 0;

  /** The bucket as one process uses it. `before` is called with the number of each request before it is made. */
  seenBy(before: (n: number, request: string) => void | Promise<void>): ObjectStore {
    let n = 0;
    const { bucket } = this;
    const told = (request: string): void | Promise<void> => before(++n, request);
    return {
      url: bucket.url,
      contentName: (sha256) => bucket.contentName(sha256),
      putIfAbsent: async (key, bytes) => (await told(`put ${key}`), bucket.putIfAbsent(key, bytes)),
      get: async (key) => (await told(`get ${key}`), bucket.get(key)),
      head: async (key) => (await told(`head ${key}`), bucket.head(key)),
      list: async (prefix, range) => (await told(`list ${prefix}`), bucket.list(prefix, range)),
      delete: async (key) => (await told(`delete ${key}`), bucket.delete(key)),
      now: async () => (await told("now"), bucket.now()),
    };
  }

  async take(seed: number, objects: ObjectStore = this.bucket, more: Partial<CheckpointFacts> = {}): Promise<Manifest> {
    const facts = sampleFacts({ takenAtMs: this.nowMs, ...more });
    const limits = { chunkBytes: 16_384, concurrency: 1 };
    const dir = mkdtempSync(join(tmpdir(), "patina-gc-"));
    try {
      const path = join(dir, "image");
      await writeSampleImage(path, IMAGE_BYTES, seed);
      return await takeCheckpoint({ objects, cluster: "iad", path, facts, limits });
    } finally {
      rmSync(dir, { recursive: true });
    }
  }

  async verifiedBase(seed: number): Promise<Manifest> {
    const { id, cluster } = await this.take(seed);
    const proof = { base: id, checkpoint: id, atMs: this.nowMs, by: "n", tookMs: 1, bytes: 1, rows: 1, sampled: 0 };
    await recordProof(this.bucket, { fmt: 1, cluster, ...proof });
    return this.manifest(id);
  }

  async manifest(id: string): Promise<Manifest> {
    return (await readChain(this.bucket, "iad", id)).at(-1) as Manifest;
  }

  async prune(objects: ObjectStore = this.bucket, changes: Partial<PruneOptions> = {}): Promise<PruneReport> {
    const by = `run${++this.runs}`;
    return prune({ objects, cluster: "iad", policy: "short", noted: [], by, isDryRun: false, force: true, ...changes });
  }

  /** An old base (seed 1) that retention does not keep, and eight newer, verified ones. */
  static async withOld(): Promise<{ world: World; old: Manifest }> {
    const world = new World();
    const old = await world.verifiedBase(1);
    for (let day = 1; day <= 8; day++) {
      world.nowMs = START + day * DAY;
      await world.verifiedBase(100 + day);
    }
    world.nowMs += HOUR;
    return { world, old };
  }
}

export async function expectIntact(world: World): Promise<void> {
  for (const { id } of await listCheckpoints(world.bucket, "iad")) {
    expect((await verifyCheckpoint(world.bucket, "iad", id, { data: true })).findings, id).toEqual([]);
  }
}

/** One round of garbage collection a day. */
export async function expectCleanAfter(world: World, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    world.nowMs += DAY;
    await world.prune();
    await expectIntact(world);
  }
  const chunks = new Set<string>();
  for (const { id } of await listCheckpoints(world.bucket, "iad")) {
    for (const { id: name, copy } of (await world.manifest(id)).content.chunks)
      chunks.add(copy === undefined ? name : `${name}.${copy}`);
  }
  const there = (await world.bucket.list(chunkPrefix("iad"))).map(({ key }) => key.split("/").at(-1));
  expect(new Set(there)).toEqual(chunks);
}
