/** When a member checks the backup, what that costs, and how long it reports a fault. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { AppError } from "@patina/base";
import {
  guardWrites,
  manifestKey,
  writeWaitingReason,
  type ObjectStore,
  openObjectStore,
  readManifest,
} from "@patina/checkpoint";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { CLUSTER, LoneRegion, type Member, MINUTE } from "../testing/lone-region.ts";

const HOUR = 60 * MINUTE;
let region: LoneRegion;
let member: Member;

beforeEach(async () => {
  region = new LoneRegion();
  member = await region.start();
  member.write("a", 40_000);
  await member.tick(0);
});
afterEach(async () => region.close());

async function harmNewest(): Promise<void> {
  await region.harm(await region.chunkOf(await readManifest(region.bucket, CLUSTER, "latest")), "flip a bit");
}

/** Records the requests of a check. */
function counted(requests: string[]): ObjectStore {
  const objects = guardWrites(region.bucket, async () => void requests.push("write"));
  const noting =
    <T>(verb: string, ask: (key: string) => Promise<T>) =>
    async (key: string): Promise<T> => {
      requests.push(`${verb} ${key.split("/")[2]}`);
      return ask(key);
    };
  const list: ObjectStore["list"] = async (prefix, range) =>
    noting("list", async () => objects.list(prefix, range))(prefix);
  return {
    ...objects,
    list,
    get: noting("get", async (key) => objects.get(key)),
    head: noting("head", async (key) => objects.head(key)),
  };
}

test("a check lists no manifests, writes nothing, and costs the same however many checkpoints there are", async () => {
  const requests: string[] = [];
  member = await region.start({ objects: counted(requests), openAfresh: async () => counted(requests) });
  await member.maintain(5 * MINUTE);
  const first = requests.splice(0);
  for (let bases = 0; bases < 5; bases++) await member.take("base");
  await member.maintain(HOUR);
  expect(requests).toEqual(first);
  expect(first.filter((it) => it === "list m" || it === "write")).toEqual([]);
  expect(first).toContain("head img");
});

test("one of several members checks in each period", async () => {
  const members = ["a", "b", "c", "d"];
  const checked = new Set<string>();
  for (const self of members) {
    const openAfresh = async (): Promise<ObjectStore> => (checked.add(self), region.open());
    await (await region.start({ self, others: () => members.filter((it) => it !== self), openAfresh })).maintain(0);
  }
  expect(checked.size).toBe(1);
});

test("the fault lasts while no base can be taken, also over a restart, and ends with a verified base", async () => {
  await harmNewest();
  await expect(member.upkeep.drill("latest")).rejects.toMatchObject({ code: "checkpoint-damaged" });
  expect(member.upkeep.fault).toContain("a test restore has failed");
  member = await region.start();
  member.before = () => Promise.reject(new AppError("disk-full", "no room"));
  for (let seconds = 0; seconds < 100; seconds++) await member.maintain(1000);
  expect(member.upkeep.fault).toContain("the newest checkpoint cannot be restored");
  expect(member.repairs).toHaveLength(4);
  member.before = () => undefined;
  await member.maintain(HOUR);
  expect([member.upkeep.fault, await region.newHost()]).toEqual([undefined, ["a"]]);
});

test("a base that an operator takes in place of a failing repair is verified at the next check", async () => {
  await region.harm(await region.chunkOf(await readManifest(region.bucket, CLUSTER, "latest")), "delete it");
  member.before = async (work) => (work === "base" ? Promise.reject(new AppError("disk-full", "no room")) : undefined);
  for (let tries = 0; tries < 10; tries++) await member.maintain(HOUR);
  expect(member.upkeep.fault).toContain("is missing");
  await member.take("base");
  region.nowMs += MINUTE;
  await member.upkeep.doWhatIsDue({ estimateMs: () => region.nowMs });
  expect(member.upkeep.fault).toBeUndefined();
});

test("a test restore that fails without damage is a fault, and is repeated without a new base", async () => {
  member.before = () => Promise.reject(new AppError("disk-full", "no room"));
  await expect(member.upkeep.drill("latest")).rejects.toMatchObject({ code: "disk-full" });
  // However long the disk was full, the fault ends within a minute.
  for (let minutes = 0; minutes < 20; minutes++) await member.maintain(MINUTE);
  expect(member.upkeep.fault).toContain("no room");
  member.before = () => undefined;
  await member.maintain(MINUTE);
  expect([member.upkeep.fault, member.repairs]).toEqual([undefined, []]);
});

test("a failed test restore of an older base is settled by one of the newest", async () => {
  const { id } = await readManifest(region.bucket, CLUSTER, "latest");
  await harmNewest();
  await member.take("base");
  await expect(member.upkeep.drill(id)).rejects.toMatchObject({ code: "checkpoint-damaged" });
  await member.maintain(1000);
  expect([member.upkeep.fault, member.repairs]).toEqual([undefined, []]);
});

test("a request for a checkpoint that does not exist is no fault", async () => {
  await expect(member.upkeep.drill("none")).rejects.toMatchObject({ code: "checkpoint-unknown" });
  expect(member.upkeep.fault).toBeUndefined();
});

test("damage is repaired at once each time, as long as the replacements pass their tests", async () => {
  for (let times = 1; times <= 3; times++) {
    await region.harm(await region.chunkOf(await readManifest(region.bucket, CLUSTER, "latest")), "delete it");
    await member.maintain(5 * MINUTE);
    expect([member.upkeep.fault, member.repairs.length]).toEqual([undefined, times]);
  }
});

test("a store that damages every base gets one every six hours", async () => {
  const harmed = new Set<string>();
  member.before = async (work) => {
    const { id } = await readManifest(region.bucket, CLUSTER, "latest");
    if (work === "drill" && !harmed.has(id)) await harmNewest();
    if (work === "drill") harmed.add(id);
  };
  await expect(member.upkeep.drill("latest")).rejects.toMatchObject({ code: "checkpoint-damaged" });
  for (let halfHours = 0; halfHours < 40; halfHours++) await member.maintain(HOUR / 2);
  expect([member.repairs.length, member.upkeep.fault]).toEqual([4, expect.stringContaining("cannot be restored")]);
});

test("a member that met damage at its start takes one base, without waiting for its turn", async () => {
  member = await region.start({ damageAtStart: "a bit was flipped", others: () => ["a", "b", "c"] });
  for (let ticks = 0; ticks < 3; ticks++) await member.maintain(MINUTE);
  expect([member.upkeep.fault, member.repairs]).toEqual([undefined, [expect.stringContaining("a bit was flipped")]]);
});

test("an agent that waits gets one base, however long it repeats its note", async () => {
  const waiting = { generation: 1, triedAtMs: region.nowMs + 1000, reason: "a bit was flipped" };
  for (let periods = 0; periods < 3; periods++) {
    region.nowMs += 5 * MINUTE;
    await writeWaitingReason(region.bucket, CLUSTER, waiting, region.nowMs);
    await member.maintain(0);
  }
  expect([member.upkeep.fault, member.repairs]).toEqual([undefined, [expect.stringContaining("a bit was flipped")]]);
});

test("a store that a new host cannot open is a fault, and an outage is none", async () => {
  let error: AppError | undefined = new AppError("object-store-unreachable", "away");
  member = await region.start({ openAfresh: async () => (error ? Promise.reject(error) : region.open()) });
  await member.maintain(5 * MINUTE);
  expect(member.upkeep.fault).toBeUndefined();
  error = new AppError("sealing-key-wrong", "another key");
  await member.maintain(5 * MINUTE);
  expect(member.upkeep.fault).toContain("another key");
  error = undefined;
  await member.maintain(MINUTE);
  expect(member.upkeep.fault).toBeUndefined();
});

test("a run of 500s is no fault of the backup, in a check or in a test restore", async () => {
  for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]) vi.stubEnv(name, "test");
  vi.stubEnv("AWS_PROFILE", undefined);
  const server = createServer((_, answer) => answer.writeHead(500).end("<Error><Code>InternalError</Code></Error>"));
  onTestFinished(() => void vi.unstubAllEnvs());
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `s3://bucket?endpoint=http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const failing = openObjectStore(url, { s3Limits: { attempts: 1 } });
  const failed: unknown[] = [];
  member = await region.start({ openAfresh: async () => failing, onFailed: (_, error) => failed.push(error) });
  await member.maintain(5 * MINUTE);
  expect([member.upkeep.fault, failed]).toMatchObject([undefined, [{ code: "object-store" }]]);
  member.before = async () => {
    await failing.get("a");
  };
  await expect(member.upkeep.drill("latest")).rejects.toMatchObject({ code: "object-store" });
  expect(member.upkeep.fault).toBeUndefined();
});

test("a delta whose parent has a damaged manifest gives way to a base", async () => {
  const { id } = await readManifest(region.bucket, CLUSTER, "latest");
  await region.harm(manifestKey(CLUSTER, id), "cut it short");
  member.write("b");
  await member.tick(10_000);
  expect([await region.newHost(), member.repairs]).toEqual([["a", "b"], []]);
});

test("a member that restarts in the middle of a repair takes it up again after ten minutes", async () => {
  await member.take("base");
  await region.harm(await region.chunkOf(await readManifest(region.bucket, CLUSTER, "latest")), "delete it");
  member.before = (work) => {
    if (work === "base") throw new AppError("disk-full", "the disk is full");
  };
  await member.maintain(5 * MINUTE);
  expect(member.repairs).toHaveLength(1);
  member = await region.start();
  await member.maintain(11 * MINUTE);
  expect([member.repairs.length, member.upkeep.fault]).toEqual([1, undefined]);
});
