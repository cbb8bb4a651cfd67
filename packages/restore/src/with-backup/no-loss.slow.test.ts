/** An agent never starts with less than the store shows, and only an operator goes back. */
import { once } from "node:events";
import { cpSync, existsSync, renameSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { must } from "@patina/base";
import { type Damaged, type Manifest, manifestKey, markMoved, readWaitingReason } from "@patina/checkpoint";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { prepareDataDir, withRestoredState } from "@patina/backup";
import { CLUSTER, type Member, MINUTE, prepareOrWait, rowsIn } from "@patina/backup/testing";
import { RestorableRegion } from "../testing/restorable-region.ts";

let region: RestorableRegion;
let member: Member;
let base: Manifest;
let delta: Manifest;

beforeEach(async () => {
  region = new RestorableRegion();
  member = await region.start();
  member.write("a");
  base = await member.take("base");
  member.write("b");
  delta = await member.take("d0");
  member.write("c");
  await member.take("d0");
});
afterEach(async () => region.close());

const harm = async (manifest: Manifest): Promise<void> => region.harm(await region.chunkOf(manifest), "flip a bit");

/** What an undo or a rollback to the present hears of. */
async function damageHeard(): Promise<string[]> {
  const heard: Damaged[] = [];
  const state = { objects: region.bucket, cluster: CLUSTER, prefix: join(region.dir, "aside-") };
  const which = new Date(region.nowMs + 1000).toISOString();
  await withRestoredState({ ...state, which, onDamaged: (it) => heard.push(it) }, () => undefined);
  return heard.map(({ checkpoint }) => checkpoint);
}

async function runningSeed(): Promise<string> {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("an agent waits and leaves its reason, until an operator's restore ends the damaged branch", async () => {
  await harm(delta);
  const start = await region.startOf();
  const pauses: number[] = [];
  const generation = await prepareOrWait(start, async (ms) => {
    if (pauses.push(ms) < 7) return;
    expect(existsSync(start.nodeDir)).toBe(false);
    const waiting = await readWaitingReason(region.bucket, CLUSTER, { generation: 1, nowMs: region.nowMs });
    expect(waiting?.reason).toContain(delta.id);
    expect(await region.restore("latest")).toMatchObject({ checkpoint: base.id, damaged: [{ checkpoint: delta.id }] });
  });
  expect([generation, rowsIn(start.nodeDir)]).toEqual([2, ["a"]]);
  expect(pauses).toEqual([1000, 2000, 4000, 8000, 10_000, 10_000, 10_000]);
  expect(await damageHeard()).toEqual([]);
});

test("an agent that waits goes on when the object is back", async () => {
  const key = await region.chunkOf(base);
  const bytes = must(await region.bucket.get(key), key);
  await region.harm(key, "delete it");
  const start = await region.startOf();
  expect(await prepareOrWait(start, async () => region.bucket.putIfAbsent(key, bytes))).toBe(1);
  expect(rowsIn(start.nodeDir)).toEqual(["a", "b", "c"]);
});

test("while a member runs, an agent starts with the intact part and copies the rest", async () => {
  await harm(delta);
  const reasons: string[] = [];
  const start = { ...(await region.startOf()), seeds: [await runningSeed()] };
  await prepareDataDir({ ...start, onDamaged: (reason) => reasons.push(reason) });
  expect([rowsIn(start.nodeDir), reasons]).toEqual([["a"], [expect.stringContaining(delta.id)]]);
});

test("a member that lacks the damaged writes reports them, also after a new base and a restart, until a restore", async () => {
  const [own, stale] = [join(region.dir, "member"), join(region.dir, "stale")];
  await member.close();
  cpSync(own, stale, { recursive: true });
  member = await region.start();
  for (let n = 0; n < 20; n++) member.write(`d${n}`);
  const last = await member.take("d0");
  await harm(last);
  expect(await region.newHost()).toMatchObject({ code: "checkpoint-damaged" });
  const holder = await region.start();
  await holder.lostWrites.doWhatIsDue();
  expect(holder.lostWrites.fault).toBeUndefined();

  await holder.close();
  rmSync(own, { recursive: true });
  renameSync(stale, own);
  await (await region.start()).take("base");
  await (await region.start()).maintain(5 * MINUTE);
  expect(region.member.lostWrites.fault).toContain(`damaged checkpoint ${last.id} has writes that this agent lacks`);
  await region.restore("latest");
  await (await region.start()).tick(5 * MINUTE);
  expect(region.member.lostWrites.fault ?? region.member.upkeep.fault).toBeUndefined();
});

test("an empty agent waits at a store that has moved, although a seed runs", async () => {
  await markMoved(region.bucket, "memory:next");
  const start = { ...(await region.startOf()), generationAtSeeds: async () => 1 };
  const say = (message: string): never => expect.unreachable(message);
  await expect(prepareDataDir({ ...start, say })).rejects.toThrow("waits for the store");
});

test("a running seed is no source for a generation that has only a damaged opening", async () => {
  await region.restore("latest");
  await harm(base);
  const start = { ...(await region.startOf()), seeds: [await runningSeed()] };
  await expect(prepareDataDir(start)).rejects.toMatchObject({ code: "checkpoint-damaged" });
});

test.each(["img", "m"])("a copy of a bucket without %s/ does not look like a new region", async (folder) => {
  await member.maintain(MINUTE);
  for (const key of await region.keysAt(`v1/${CLUSTER}/${folder}/`)) await region.bucket.delete(key);
  expect(await region.newHost()).toMatchObject({ code: "checkpoint-damaged" });
});

test("the proof of a deleted newest base shows the loss, to an agent and to an operator", async () => {
  member.write("d");
  const { id } = await member.take("base");
  await member.maintain(MINUTE);
  await region.harm(manifestKey(CLUSTER, id), "delete it");
  expect(await region.newHost()).toMatchObject({ details: { damaged: [id] } });
  expect(await region.restore("latest")).toMatchObject({ damaged: [{ checkpoint: id }] });
  expect(await region.newHost()).toEqual(["a", "b", "c"]);
});

test("a damaged base whose rows an earlier checkpoint has, too, costs nothing", async () => {
  await harm(await member.take("base"));
  expect([await region.newHost(), await damageHeard()]).toEqual([["a", "b", "c"], []]);
});

test("a damaged branch blocks nothing once a region has gone on without it and taken a base", async () => {
  // An agent of an earlier release has started from the base alone.
  const other = new RestorableRegion();
  onTestFinished(async () => other.close());
  other.nowMs = region.nowMs + MINUTE;
  const manifest = manifestKey(CLUSTER, base.id);
  const copy = async (from: RestorableRegion, to: RestorableRegion, keys: readonly string[]): Promise<void> => {
    for (const key of keys) await to.bucket.putIfAbsent(key, must(await from.bucket.get(key), key));
  };
  await copy(region, other, [manifest, await region.chunkOf(base)]);
  await harm(delta);
  expect(await damageHeard()).toEqual([delta.id]);
  const successor = await other.start();
  successor.write("later");
  await successor.take("base");
  await copy(other, region, await other.keysAt("v1/"));
  region.nowMs = other.nowMs;
  expect([await region.newHost(), await damageHeard()]).toEqual([["a", "later"], []]);
});

test("an agent with data starts, whatever is damaged", async () => {
  for (const key of await region.keysAt("v1/")) await region.harm(key, "cut it short");
  await region.start();
  expect(rowsIn(join(region.dir, "member"))).toEqual(["a", "b", "c"]);
});

test("an agent of an ended generation follows although the opening has expired", async () => {
  await region.restore(base.id);
  await region.start();
  await region.member.take("base");
  for (const key of await region.keysAt(`v1/${CLUSTER}/m/g000000`)) await region.bucket.delete(key);
  const straggler = join(region.dir, "member.replaced-by-generation-2");
  expect([await prepareDataDir(await region.startOf(straggler)), rowsIn(straggler)]).toEqual([2, ["a"]]);
});
