/** How long changes have been waiting for a checkpoint, including changes from before this process started. */
import { AppError } from "@patina/base";
import type { CheckpointNote } from "@patina/database";
import { expect, test } from "vitest";
import { CheckpointStatus } from "./status.ts";
import { StoreClock } from "./store-clock.ts";

const START = Date.UTC(2026, 10, 24, 3);
const idAt = (atMs: number): string =>
  `g000001-${new Date(atMs).toISOString().replace(/[-:]/g, "")}-d0-0123456789abcdef`;

class Cluster {
  nowMs = START + 60_000;
  storeAheadMs = 0;
  timeRequests = 0;
  readonly clock = new StoreClock(
    { now: async () => (this.timeRequests++, this.nowMs + this.storeAheadMs) },
    () => this.nowMs,
  );
  digest = "b";
  notes: CheckpointNote[] = [];
  readonly unread: unknown[] = [];
  readonly standing: CheckpointStatus;

  /** `stored`: the newest checkpoint's digest in the object store. */
  constructor(stored: string | AppError, takenAtMs = START) {
    this.take(START);
    this.standing = new CheckpointStatus({
      database: { checkpoints: { list: () => this.notes }, digest: () => this.digest },
      clock: this.clock,
      readNewest: async () => {
        if (stored instanceof AppError) throw stored;
        return { digest: stored, takenAtMs };
      },
      onUnread: (error) => this.unread.push(error),
    });
  }

  take(atMs: number): void {
    this.notes = [{ level: "d0", manifest: idAt(atMs), atMs }];
  }

  /** Waits for the request that the first look makes. */
  async behind(): Promise<number> {
    this.standing.measure();
    await new Promise((resolve) => setImmediate(resolve));
    return this.standing.measure().behindSeconds;
  }
}

test("changes from before the start count as waiting since the newest checkpoint", async () => {
  const cluster = new Cluster("a");
  expect(await cluster.behind()).toBe(60);
  cluster.take(cluster.nowMs);
  expect(await cluster.behind()).toBe(0);
});

test("a node whose data matches the newest checkpoint has no backlog", async () => {
  const cluster = new Cluster("a");
  await cluster.behind();
  cluster.digest = "a";
  expect(await cluster.behind()).toBe(0);
  cluster.digest = "c";
  await cluster.behind();
  cluster.nowMs += 7000;
  expect(await cluster.behind()).toBe(7);
});

test("after a restore, changes count from the start, and the age from the unannounced checkpoint", async () => {
  const cluster = new Cluster("b", START + 20_000);
  cluster.digest = "c";
  cluster.nowMs += 2000;
  expect(await cluster.behind()).toBe(2);
  expect(cluster.standing.measure().ageSeconds).toBe(42);
});

test("an unreadable checkpoint is reported once, and leaves the backlog unknown", async () => {
  const cluster = new Cluster(new AppError("object-store-unreachable", "away"));
  expect([await cluster.behind(), await cluster.behind(), cluster.unread.length]).toEqual([0, 0, 1]);
});

test("a checkpoint dated in the future does not count as the newest", async () => {
  const cluster = new Cluster("b");
  cluster.notes.push({ level: "base", manifest: idAt(START + 9e9), atMs: START + 9e9 });
  await cluster.behind();
  expect(cluster.standing.measure().ageSeconds).toBe(60);
});

test("checkpoints count again at once after the store's clock was set forward", async () => {
  const cluster = new Cluster("b");
  await cluster.clock.nowMs();
  await cluster.behind();
  cluster.storeAheadMs = 9e9;
  cluster.take(cluster.nowMs + cluster.storeAheadMs);
  await cluster.behind();
  await cluster.clock.nowMs();
  expect(cluster.standing.measure().ageSeconds).toBe(0);
});

test("a checkpoint that stays in the future costs one request for the store's time", async () => {
  const cluster = new Cluster("b");
  await cluster.clock.nowMs();
  cluster.take(START + 9e9);
  for (let look = 0; look < 3; look++) {
    await cluster.behind();
    await cluster.clock.nowMs();
  }
  expect(cluster.timeRequests).toBe(2);
});

test("a backlog is a fault once it is a minute old and an attempt has failed, until the next checkpoint", async () => {
  const cluster = new Cluster("a");
  await cluster.behind();
  cluster.standing.onFailed("prune");
  cluster.nowMs += 1000;
  expect(cluster.standing.fault).toBeUndefined();
  cluster.standing.onFailed("take");
  expect(cluster.standing.fault).toContain("checkpoints are failing");
  cluster.take(cluster.nowMs);
  expect(cluster.standing.fault).toBeUndefined();
});

test.each([
  ["EPERM: operation not permitted, open '/store/iad/a.tmp'", "operation not permitted"],
  ["refused Credential=AKIA/x, Signature=abc\nmore", "refused Credential=…, Signature=…"],
  ["no answer from http://user:secret@proxy", "no answer from http://proxy"],
])("a failed checkpoint quotes %j without the object or a credential", async (cause, quoted) => {
  const cluster = new Cluster("a");
  await cluster.behind();
  const details = { object: "iad/a" };
  cluster.standing.onFailed("take", new AppError("object-store", `cannot write iad/a in URL: ${cause}`, { details }));
  expect(cluster.standing.failedAttemptWarning).toBe(`the last checkpoint failed: cannot use URL: ${quoted}`);
});

test("a base that has failed is a fault after 15 minutes, although deltas go on, until any member takes one", async () => {
  const cluster = new Cluster("b");
  const fail = async (): Promise<unknown> =>
    cluster.standing.trackBaseFailure(Promise.reject(new AppError("store-failed", "rows do not add up"))).catch(String);
  await fail();
  cluster.nowMs += 14 * 60_000;
  await fail();
  expect(cluster.standing.fault).toBeUndefined();
  cluster.nowMs += 2 * 60_000;
  cluster.take(cluster.nowMs);
  expect(cluster.standing.fault).toContain("rows do not add up");
  cluster.notes.push({ level: "base", manifest: idAt(cluster.nowMs), atMs: cluster.nowMs });
  expect(cluster.standing.fault).toBeUndefined();
});
