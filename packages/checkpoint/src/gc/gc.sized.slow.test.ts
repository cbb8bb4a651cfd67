/**
 * Interleaves garbage collection with an upload, a restore and a kill at each of their steps. No manifest ever lacks its
 * chunks, and unneeded objects are gone after two more rounds.
 */
import { AppError } from "@patina/base";
import { sized } from "@patina/base/testing";
import { describe, expect, test, vi } from "vitest";
import { openGeneration } from "../manifest/generation.ts";
import { chunkKey, manifestKey, pinPrefix, proofPrefix, trashPrefix } from "../manifest/keys.ts";
import { GRACE_MS, PIN_FOR_MS, SWEEP_UNTIL_MS, UPLOAD_MS_MAX } from "./gc-timing.ts";
import { whilePinned } from "./pin.ts";
import { DAY, expectCleanAfter, expectIntact, HOUR, START, World } from "../testing/gc-world.ts";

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
  });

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
  });

  test("gives up after half the grace period", async () => {
    const { world } = await World.withOld();
    const slow = world.seenBy((_, request) => {
      if (request.startsWith("head")) world.nowMs += UPLOAD_MS_MAX;
    });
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
});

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
  const frozen = world.seenBy((_, request) => {
    if (request.startsWith("list v1/iad/epochs/")) world.nowMs += 13 * HOUR;
  });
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
