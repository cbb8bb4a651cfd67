/** What an undisturbed garbage collection deletes, and when. `gc.sized.slow.test.ts` covers races and failures. */
import { expect, test } from "vitest";
import { listCheckpoints } from "../manifest/list-checkpoints.ts";
import { chunkKey, claimPrefix, damagedPrefix, manifestKey, trashPrefix } from "../manifest/keys.ts";
import { s3Error } from "../s3/s3-error.ts";
import { claimPeriod } from "../schedule/claim.ts";
import { markDamaged } from "./damage-marks.ts";
import { GRACE_MS, TRASH_FOR_MS } from "./gc-timing.ts";
import { DAY, expectCleanAfter, expectIntact, World } from "../testing/gc-world.ts";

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

test.each([
  { policy: "standard", isManual: true, expiresOnDay: 8 },
  { policy: "standard", isManual: false, expiresOnDay: 3 },
  { policy: "short", isManual: true, expiresOnDay: 3 },
] as const)("an unverified base expires as its policy says: %o", async ({ policy, isManual, expiresOnDay }) => {
  const world = new World();
  const { id } = await world.take(1, undefined, { isManual });
  for (let day = 1; day <= expiresOnDay; day++) {
    world.nowMs += DAY;
    await world.verifiedBase(100 + day);
    const { go } = await world.prune(undefined, { policy });
    expect(
      go.some((it) => it.id === id),
      `day ${day}`,
    ).toBe(day === expiresOnDay);
  }
});

test.each([1, 0])("a locked delta of generation %i stays whole while the rest is pruned", async (generation) => {
  const { world, old } = await World.withOld();
  const delta = await world.take(2, undefined, {
    level: "d0",
    parent: old.id,
    takenAtMs: old.takenAtMs + 1,
    generation,
  });
  const key = manifestKey("iad", delta.id);
  const context = { verb: "delete", key, url: "s3://r2", bucket: "r2", skewMs: undefined, earlier: undefined };
  const locked = world.seenBy((_, request) => {
    if (request === `delete ${key}`) throw s3Error({ Code: "ObjectLockedByBucketPolicy" }, context);
  });
  await world.prune(locked);
  world.nowMs += DAY;
  expect((await world.prune(locked)).swept).toMatchObject({ manifests: 3, locked: 1 });
  await expectIntact(world);
  await expectCleanAfter(world, 2);
  expect(await listCheckpoints(world.bucket, "iad")).toHaveLength(5);
});
