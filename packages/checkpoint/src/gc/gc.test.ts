/**
 * Interleaves garbage collection with an upload, a restore and a kill at each of their steps. No manifest ever lacks its
 * chunks, and unneeded objects are gone after two more rounds.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { sized } from "@patina/base/testing";
import { afterAll, describe, expect, test, vi } from "vitest";
import { listCheckpoints } from "../manifest/list-checkpoints.js";
import { readChain } from "../manifest/read-chain.js";
import { openGeneration } from "../manifest/generation.js";
import {
  chunkKey,
  chunkPrefix,
  claimPrefix,
  damagedPrefix,
  manifestKey,
  pinPrefix,
  proofPrefix,
  trashPrefix,
} from "../manifest/keys.js";
import type { Manifest } from "../manifest/manifest.js";
import { MemoryObjectStore } from "../memory/memory-object-store.js";
import type { ObjectStore } from "../object-store.js";
import { recordProof } from "../proof/proof.js";
import { claimPeriod } from "../schedule/claim.js";
import { takeCheckpoint } from "../taking/take.js";
import { sampleFacts, writeSampleImage } from "../testing/sample.js";
import { verifyCheckpoint } from "../restoring/verify.js";
import { markDamaged } from "./damage-marks.js";
import { GRACE_MS, PIN_FOR_MS, SWEEP_UNTIL_MS, TRASH_FOR_MS, UPLOAD_MS_MAX } from "./gc-timing.js";
import { whilePinned } from "./pin.js";
import { prune, type PruneReport } from "./prune.js";

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const START = Date.UTC(2026, 0, 1);
const dir = mkdtempSync(join(tmpdir(), "patina-gc-"));
afterAll(() => rmSync(dir, { recursive: true }));

/** Images of two chunks. Images of the same seed are equal, and so are their objects. */
const IMAGE_BYTES = 20_000;
const imagePath = async (seed: number): Promise<string> => {
  const path = join(dir, `image-${seed}`);
  await writeSampleImage(path, IMAGE_BYTES, seed);
  return path;
};

/** A bucket with a clock, whose requests can be counted and interrupted. */
class World {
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

  async take(seed: number, objects: ObjectStore = this.bucket): Promise<Manifest> {
    const facts = sampleFacts({ takenAtMs: this.nowMs });
    const limits = { chunkBytes: 16_384, concurrency: 1 };
    return takeCheckpoint({ objects, cluster: "iad", path: await imagePath(seed), facts, limits });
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

  async prune(
    objects: ObjectStore = this.bucket,
    changes: { force?: boolean; isDryRun?: boolean; noted?: readonly string[] } = {},
  ): Promise<PruneReport> {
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

async function expectIntact(world: World): Promise<void> {
  for (const { id } of await listCheckpoints(world.bucket, "iad")) {
    expect((await verifyCheckpoint(world.bucket, "iad", id, { data: true })).findings, id).toEqual([]);
  }
}

/** One round of garbage collection a day. */
async function expectCleanAfter(world: World, rounds: number): Promise<void> {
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

test("an expired checkpoint is deleted a day after it was marked, and not before", async () => {
  const { world, old } = await World.withOld();
  expect((await world.prune(undefined, { isDryRun: true })).go.map(({ id }) => id)).toContain(old.id);
  expect(await world.bucket.list(trashPrefix("iad"))).toEqual([]);
  expect((await world.prune()).marked.manifests).toBe(4);
  world.nowMs += GRACE_MS - 1;
  expect((await world.prune()).swept.manifests).toBe(0);
  expect(await world.bucket.head(manifestKey("iad", old.id))).toBeDefined();
  world.nowMs += 1;
  expect((await world.prune()).swept).toMatchObject({ manifests: 4, objects: 8 });
  expect(await world.bucket.head(manifestKey("iad", old.id))).toBeUndefined();
  await expectCleanAfter(world, 2);
});

test("nothing is deleted if there is an objection, and a forced decision stays in force", async () => {
  const { world, old } = await World.withOld();
  const noted = [old.id.replace(/.$/, (last) => (last === "0" ? "1" : "0"))]; // A base that the store does not list.
  await expect(world.prune(undefined, { force: false, noted })).rejects.toMatchObject({ code: "retention-refused" });
  expect(await world.bucket.list(trashPrefix("iad"))).toEqual([]);
  await world.prune(undefined, { noted });
  world.nowMs += DAY;
  expect((await world.prune(undefined, { force: false })).swept.manifests).toBe(4);
});

test("overdue bases are deleted a quarter per day, until only those of the policy are left", async () => {
  const { world } = await World.withOld();
  const marked: number[] = [];
  for (let day = 0; day < 5; day++) {
    marked.push((await world.prune(undefined, { force: false })).marked.manifests);
    await expectIntact(world);
    world.nowMs += DAY;
  }
  expect(marked).toEqual([2, 2, 0, 0, 0]);
  expect(await listCheckpoints(world.bucket, "iad")).toHaveLength(5);
});

test("the mark of a damaged object stays as long as the object", async () => {
  const { world, old } = await World.withOld();
  const object = chunkKey("iad", String(old.content.chunks[0]?.id), old.content.chunks[0]?.copy);
  await markDamaged(world.bucket, "iad", [{ object, problem: "damaged", expected: "it whole", got: "rubbish" }]);
  await world.prune();
  expect(await world.bucket.list(damagedPrefix("iad"))).toHaveLength(1);
  for (let round = 0; round < 2; round++) {
    world.nowMs += DAY;
    await world.prune();
  }
  expect(await world.bucket.head(object)).toBeUndefined();
  expect(await world.bucket.list(damagedPrefix("iad"))).toEqual([]);
});

test("expired claims, pins and trash lists are deleted", async () => {
  const { world } = await World.withOld();
  const claim = { work: "base", period: 1, generation: 1, by: "a", ttlMs: 1 } as const;
  expect(await claimPeriod(world.bucket, "iad", claim)).toBe(true);
  await world.prune();
  world.nowMs += TRASH_FOR_MS + 1;
  await world.prune();
  expect(await world.bucket.list(claimPrefix("iad"))).toEqual([]);
  const lists = await world.bucket.list(trashPrefix("iad"));
  expect(lists.map(({ modifiedAtMs }) => modifiedAtMs)).toEqual([world.nowMs]); // Marked again, because no sweep ran in time.
});

/** Requests from one disturbance to the next. */
const STRIDE = sized(5, 1);

describe("an upload that reuses objects being deleted", () => {
  /** Takes an image that is equal to the old base's, so that all its chunks already exist. */
  test("publishes an intact checkpoint, whenever a mark and a sweep run between its requests", async () => {
    const requests: string[] = [];
    const first = await World.withOld();
    await first.world.take(
      1,
      first.world.seenBy((_, request) => void requests.push(request)),
    );
    expect(requests.length).toBeGreaterThan(6);
    for (let markAt = 0; markAt <= requests.length + 1; markAt += STRIDE) {
      for (let sweepAt = markAt; sweepAt <= requests.length + 1; sweepAt += STRIDE) {
        const { world } = await World.withOld();
        if (markAt === 0) await world.prune();
        const at = async (n: number): Promise<void> => {
          if (n === markAt) await world.prune();
          if (n !== sweepAt) return;
          world.nowMs += GRACE_MS;
          await world.prune();
        };
        const taken = await world.take(1, world.seenBy(at)).catch((thrown: unknown) => thrown);
        // The sweep may delete the first chunk just before the upload looks for it again.
        const hasLostChunk = taken instanceof Error && taken.message.endsWith("during the upload");
        const code = hasLostChunk ? "object-store" : "object-store-timeout";
        if (taken instanceof Error) expect(taken).toMatchObject({ code });
        await expectIntact(world);
        await expectCleanAfter(world, 3);
      }
    }
  }, 60_000);

  test("publishes an intact checkpoint between any two requests of a mark or a sweep", async () => {
    const requests: string[] = [];
    const first = await World.withOld();
    await first.world.prune();
    first.world.nowMs += GRACE_MS;
    await first.world.prune(first.world.seenBy((_, request) => void requests.push(request)));
    for (const phase of ["mark", "sweep"]) {
      for (let at = 1; at <= requests.length; at += STRIDE) {
        const { world } = await World.withOld();
        let taken = 0;
        const take = async (n: number): Promise<void> => {
          if (n !== at || taken++ > 0) return;
          world.nowMs += 1;
          await world.take(1);
        };
        await world.prune(phase === "mark" ? world.seenBy(take) : world.bucket);
        world.nowMs += GRACE_MS;
        await world.prune(phase === "sweep" ? world.seenBy(take) : world.bucket);
        await expectIntact(world);
        await expectCleanAfter(world, 3);
      }
    }
  }, 60_000);

  test("gives up after half the grace period", async () => {
    const { world } = await World.withOld();
    const slow = world.seenBy((_, request) => void (request.startsWith("head") ? (world.nowMs += UPLOAD_MS_MAX) : 0));
    await expect(world.take(1, slow)).rejects.toMatchObject({ code: "object-store-timeout" });
  });

  test("fails if it was suspended after publishing, and says so if it may not delete the manifest", async () => {
    const { world } = await World.withOld();
    const refusing = world.seenBy((_, request) => {
      if (request.startsWith("get v1/iad/m/")) world.nowMs += UPLOAD_MS_MAX;
      if (request.startsWith("delete")) throw new AppError("object-store-access-denied", "may not delete");
    });
    const late = world.take(99, refusing);
    await expect(late).rejects.toMatchObject({
      code: "object-store-timeout",
      message: expect.stringContaining("may not delete"),
    });
  });
});

test("a run killed at any request leaves intact checkpoints, and no garbage for long", async () => {
  for (const phase of ["mark", "sweep"]) {
    for (let at = 1; ; at += STRIDE) {
      const { world } = await World.withOld();
      let isReached = false;
      const kill = (n: number): void => {
        if (n >= at) throw ((isReached = true), new Error("killed"));
      };
      if (phase === "sweep") {
        await world.prune();
        world.nowMs += GRACE_MS;
      }
      await world.prune(world.seenBy(kill)).catch((thrown: unknown) => thrown);
      if (!isReached) break;
      await expectIntact(world);
      await expectCleanAfter(world, 2);
    }
  }
}, 60_000);

test("an upload killed at any request leaves no garbage for long", async () => {
  for (let at = 1; at < 12; at++) {
    const { world } = await World.withOld();
    const kill = (n: number): void => {
      if (n >= at) throw new Error("killed");
    };
    await world.take(50, world.seenBy(kill)).catch((thrown: unknown) => thrown);
    world.nowMs += DAY;
    await world.prune();
    await expectCleanAfter(world, 2);
  }
});

test("a sweep that was suspended for long gives up", async () => {
  const { world } = await World.withOld();
  await world.prune();
  world.nowMs += GRACE_MS;
  const frozen = world.seenBy(
    (n, request) => void (request.startsWith("list v1/iad/epochs/") ? (world.nowMs += 13 * HOUR) : n),
  );
  await expect(world.prune(frozen)).rejects.toMatchObject({ code: "object-store-timeout" });
});

const ROLLBACK = { generation: 2, parent: 1, reason: "bad data", by: "ann", floor: "1", atMs: START };

async function damageAll({ bucket }: World, prefix: string): Promise<void> {
  for (const { key } of await bucket.list(prefix)) {
    await bucket.delete(key);
    await bucket.putIfAbsent(key, Buffer.from("damaged"));
  }
}

test.each<[string, (world: World, id: string) => unknown]>([
  ["its trash list is damaged", (world) => damageAll(world, trashPrefix("iad"))],
  ["its trash list is too old", (world) => (world.nowMs += SWEEP_UNTIL_MS - GRACE_MS)],
  ["the record of its test restore is damaged", (world, id) => damageAll(world, `${proofPrefix("iad")}${id}/`)],
  [
    "a rollback has restored it",
    (world, manifestId) => openGeneration(world.bucket, "iad", { ...ROLLBACK, manifestId }),
  ],
])("a marked checkpoint is not deleted if %s", async (_, change) => {
  const { world, old } = await World.withOld();
  expect((await world.prune()).go.map(({ id }) => id)).toContain(old.id);
  await change(world, old.id);
  world.nowMs += GRACE_MS;
  await world.prune();
  expect(await world.manifest(old.id)).toEqual(old);
  await expectIntact(world);
});

test("even a forced run deletes nothing while the newest manifest is unreadable", async () => {
  const { world } = await World.withOld();
  await world.prune();
  await damageAll(world, manifestKey("iad", (await world.take(2)).id));
  world.nowMs += GRACE_MS;
  const before = await world.bucket.list("v1/");
  await expect(world.prune()).rejects.toMatchObject({ code: "checkpoint-damaged" });
  expect(await world.bucket.list("v1/")).toEqual(before);
});

test("a marked chunk is not deleted if it has been written again", async () => {
  const { world } = await World.withOld();
  const [rewritten, orphan] = [chunkKey("iad", "a".repeat(64)), chunkKey("iad", "b".repeat(64))];
  for (const key of [rewritten, orphan]) await world.bucket.putIfAbsent(key, new Uint8Array(1));
  world.nowMs += 2 * DAY;
  await world.prune();
  world.nowMs += GRACE_MS;
  await world.bucket.delete(rewritten);
  await world.bucket.putIfAbsent(rewritten, new Uint8Array(1));
  await world.prune();
  expect(await world.bucket.head(orphan)).toBeUndefined();
  expect(await world.bucket.head(rewritten)).toBeDefined();
});

describe("a restore in progress", () => {
  test("protects its checkpoint until it ends", async () => {
    const { world, old } = await World.withOld();
    await world.prune();
    world.nowMs += GRACE_MS - PIN_FOR_MS - 1;
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    await whilePinned(world.bucket, "iad", old.id, async () => {
      world.nowMs += PIN_FOR_MS + 1; // The sweep is due, and the first pin has expired.
      await vi.advanceTimersByTimeAsync(PIN_FOR_MS / 3);
      expect((await world.prune()).swept.manifests).toBe(3);
      await expectIntact(world);
      expect(await world.bucket.head(manifestKey("iad", old.id))).toBeDefined();
    });
    vi.useRealTimers();
    expect((await world.prune()).swept.manifests).toBe(1);
    expect(await world.bucket.list(pinPrefix("iad"))).toEqual([]);
  });

  test("does not start from a checkpoint that may already be in deletion", async () => {
    const { world, old } = await World.withOld();
    await world.prune();
    world.nowMs += GRACE_MS;
    const restored = whilePinned(world.bucket, "iad", old.id, async () => "restored");
    await expect(restored).rejects.toMatchObject({ code: "checkpoint-unknown" });
    expect(await world.bucket.list(pinPrefix("iad"))).toEqual([]);
  });

  test("leaves no pin if it fails during a renewal", async () => {
    const { world, old } = await World.withOld();
    const requests: string[] = [];
    const objects = world.seenBy((_, request) => void requests.push(request));
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    const restored = whilePinned(objects, "iad", old.id, async () => {
      vi.advanceTimersByTime(PIN_FOR_MS / 3);
      throw new Error("the disk is full");
    }).finally(() => vi.useRealTimers());
    await expect(restored).rejects.toThrow("the disk is full");
    expect(requests.filter((it) => it.startsWith("put"))).toHaveLength(2);
    expect(await world.bucket.list(pinPrefix("iad"))).toEqual([]);
  });

  test("works with a store that cannot be written", async () => {
    const { world, old } = await World.withOld();
    const readOnly = world.seenBy((_, request) => {
      if (request.startsWith("put")) throw new AppError("object-store-access-denied", "no");
    });
    expect(await whilePinned(readOnly, "iad", old.id, async () => "restored")).toBe("restored");
  });
});
