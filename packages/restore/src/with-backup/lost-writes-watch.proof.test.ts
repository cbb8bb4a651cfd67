/** When a member reports that the store has writes which it lacks, and that a restore then brings them back. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { headsOf, hlcFromMs, must } from "@patina/base";
import { type Manifest, prune, readLostWrites } from "@patina/checkpoint";
import { hostId } from "@patina/security";
import { ACCESS_RECORDS, TOKENS } from "@patina/database";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { CLUSTER, DAY, type Member, MINUTE, rowsIn } from "@patina/backup/testing";
import { RestorableRegion } from "../testing/restorable-region.ts";

const OTHER = "2".repeat(32);
const REMEDY = "patina region restore --region iad --from latest --replace";
let region: RestorableRegion;

beforeEach(async () => {
  region = new RestorableRegion();
  (await region.start()).write("a");
  await region.member.tick(0);
});
afterEach(async () => region.close());

const fault = (): string | undefined => region.member.lostWrites.fault;
const noted = async (): Promise<string[]> => (await readLostWrites(region.bucket, CLUSTER, 1)).map(({ id }) => id);

async function rowsAfterRestore(): Promise<string[]> {
  expect(fault()).toContain(REMEDY);
  await region.member.take("base");
  await region.restore("latest");
  await (await region.start()).tick(5 * MINUTE);
  expect(fault()).toBeUndefined();
  return rowsIn(join(region.dir, "member"));
}

/** Returns a function that puts the member's present disk back, and starts it. */
async function snapshot(): Promise<() => Promise<Member>> {
  const [own, copy] = [join(region.dir, "member"), join(region.dir, "snapshot")];
  await region.member.close();
  cpSync(own, copy, { recursive: true });
  await region.start();
  return async () => {
    await region.member.close();
    rmSync(own, { recursive: true });
    cpSync(copy, own, { recursive: true });
    return region.start();
  };
}

describe("a region's only host with a disk from a snapshot", () => {
  test("reports the loss at once, and however much it writes afterwards", async () => {
    const putBack = await snapshot();
    region.member.write("lost");
    const { id } = await region.member.take("d0");
    const member = await putBack();
    await member.maintain(1000);
    expect(fault()).toContain(`${id} has writes that this agent lacks`);
    expect(fault()).toContain(REMEDY);
    for (let n = 0; n < 10; n++) member.write("later", n);
    await member.take("d0");
    await (await region.start()).tick(DAY);
    expect(fault()).toContain(id);
    expect(await rowsAfterRestore()).toEqual(["a", "later", "lost"]);
  });

  test("finds the loss although it takes a checkpoint first, and restarts", async () => {
    const putBack = await snapshot();
    region.member.write("lost");
    const { id } = await region.member.take("d0");
    region.nowMs += 30 * DAY;
    await (await putBack()).take("base");
    await (await region.start()).maintain(1000);
    expect(fault()).toContain(id);
  });

  test("reports nothing if no row has changed since the snapshot", async () => {
    const putBack = await snapshot();
    await region.member.tick(10 * MINUTE);
    await (await putBack()).tick(20 * MINUTE);
    expect([fault(), await noted()]).toEqual([undefined, []]);
  });

  test("reports a lost deletion, although an earlier checkpoint has the same rows as the last", async () => {
    region.member.write("brief");
    const putBack = await snapshot();
    region.member.commit({ table: "t", values: { id: "brief" }, deleted: true });
    await region.member.tick(10 * MINUTE);
    await (await putBack()).maintain(1000);
    expect(await rowsAfterRestore()).toEqual(["a"]);
  });

  test("keeps its deletions until the restore, which would otherwise bring a row back that the lost state has updated", async () => {
    const putBack = await snapshot();
    region.member.write("a", 10);
    await region.member.take("d0");
    const member = await putBack();
    await member.maintain(1000);
    member.commit({ table: "t", values: { id: "a" }, deleted: true });
    const later = hlcFromMs((region.nowMs += DAY));
    member.database.deletions.startPurge(headsOf(member.database.holdings()), later, later);
    member.database.maintain(1000);
    expect(await rowsAfterRestore()).toEqual([]);
  });

  test("finds the loss if the store was an empty mount point at its start", async () => {
    const putBack = await snapshot();
    region.member.write("lost");
    await region.member.take("d0");
    const { bucket } = region;
    const objects = await Promise.all(
      (await region.keysAt("")).map(async (key) => [key, await bucket.get(key)] as const),
    );
    await region.expire(0);
    const member = await putBack();
    for (let n = 0; n < 10; n++) member.write("later", n);
    await member.tick(DAY);
    await region.expire(0);
    for (const [key, bytes] of objects) await bucket.putIfAbsent(key, must(bytes, key));
    for (let period = 0; period < 2; period++) await member.tick(5 * MINUTE);
    expect(await rowsAfterRestore()).toEqual(["a", "later", "lost"]);
  });

  test("keeps the lost checkpoint in reach of a restore, behind a thousand others and after pruning", async () => {
    const putBack = await snapshot();
    region.member.write("lost");
    const { id } = await region.member.take("d0");
    const member = await putBack();
    for (let day = 0; day < 20; day++) await member.tick(DAY).then(async () => member.tick(60 * MINUTE));
    const run = { objects: region.bucket, cluster: CLUSTER, policy: "standard", noted: [], by: "t" } as const;
    const { keep } = await prune({ ...run, isDryRun: true, force: true });
    expect(keep).toContainEqual({ id, why: "it has writes that the newest checkpoint lacks" });
    for (let n = 0; n < 1001; n++) {
      member.write("later", 1 + (n % 2));
      await member.take(n % 30 === 0 ? "d1" : "d0");
    }
    expect(await rowsAfterRestore()).toEqual(["a", "later", "lost"]);
  });
});

test("a restart keeps the database's id, unless the store cannot confirm it", async () => {
  const { origin } = region.member.database;
  expect((await region.start()).database.origin).toBe(origin);
  const { bucket } = region;
  const list = bucket.list.bind(bucket);
  bucket.list = async () => Promise.reject(new Error("the store is down"));
  expect((await region.member.confirm()).database.origin).not.toBe(origin);
  bucket.list = list;
});

describe("a member that only the store connects with another", () => {
  async function startOther(): Promise<{ other: Member; write: (id: string) => Promise<Manifest> }> {
    const other = await region.startCutOff(OTHER);
    onTestFinished(async () => other.close());
    region.member.commit({ table: "_patina_members", values: { node: OTHER, db: "0".repeat(16), evicted: 0n } });
    return { other, write: async (id) => (other.write(id), other.take("d0")) };
  }

  function revokeOther(): void {
    const revocation = {
      id: ACCESS_RECORDS.revocation.key.of(hostId(CLUSTER, OTHER)),
      hash: JSON.stringify({ at: region.nowMs }),
    };
    region.member.commit({ table: TOKENS.table, values: revocation });
  }

  function removeOther(): void {
    region.member.commit(must(region.member.database.members.eviction(OTHER), "an eviction"));
  }

  test("reports nothing while that takes checkpoints, and the loss when it has stopped, also after a restart", async () => {
    const { other, write } = await startOther();
    await write("there");
    region.member.write("here");
    for (let period = 0; period < 12; period++) {
      await other.tick(2.5 * MINUTE);
      await region.member.tick(2.5 * MINUTE);
      expect(fault()).toBeUndefined();
    }
    const { id } = await write("last");
    await region.member.tick(5 * MINUTE);
    await (await region.start()).tick(5 * MINUTE);
    expect([fault(), await noted()]).toEqual([undefined, []]);
    await region.member.tick(2 * MINUTE);
    expect([fault(), await noted()]).toEqual([expect.stringContaining(REMEDY), [id]]);
    expect(await rowsAfterRestore()).toEqual(["a", "here", "last", "there"]);
  });

  test("reports the loss as soon as the other is removed", async () => {
    await (await startOther()).write("there");
    await region.member.tick(5 * MINUTE);
    expect(fault()).toBeUndefined();
    removeOther();
    await region.member.maintain(5000);
    expect(fault()).toContain(REMEDY);
    expect(fault()).not.toContain("has since been revoked");
    revokeOther();
    expect(fault()).toContain("has since been revoked");
  });

  test("reports nothing for one that has only taken checkpoints, however many were taken here", async () => {
    const other = await region.startCutOff(OTHER);
    onTestFinished(async () => other.close());
    for (let period = 0; period < 20; period++) {
      await other.tick(5 * MINUTE);
      for (let n = 0; n < 5; n++) {
        region.member.write(`here-${period}-${n}`);
        await region.member.take("d0");
      }
    }
    for (let period = 0; period < 4; period++) await region.member.tick(5 * MINUTE);
    expect([fault(), await noted(), region.member.database.deletions.keepsOldTombstones]).toEqual([
      undefined,
      [],
      false,
    ]);
  });

  test("advises no restore while a removed one goes on", async () => {
    const { write } = await startOther();
    removeOther();
    await write("there");
    await region.member.tick(5 * MINUTE);
    expect(fault()).toContain(`The removed node ${OTHER} still takes checkpoints`);
    expect([fault()?.includes("restore"), await noted()]).toEqual([false, []]);
    await region.member.tick(10 * MINUTE);
    expect(fault()).toContain(REMEDY);
  });

  test("misses no write of a revoked host, since no restore would take it", async () => {
    const { write } = await startOther();
    revokeOther();
    await write("refused");
    for (let period = 0; period < 4; period++) await region.member.tick(5 * MINUTE);
    expect(fault()).toBeUndefined();
  });
});
