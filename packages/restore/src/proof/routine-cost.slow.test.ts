/** Routine work costs the same in a store with the history of a busy region as in a young one. */
import { listCheckpoints, manifestKey, type ObjectStore } from "@patina/checkpoint";
import { expect, onTestFinished, test, vi } from "vitest";
import { GenerationWatch } from "@patina/backup";
import { CLUSTER, DAY, MINUTE } from "@patina/backup/testing";
import { RestorableRegion } from "../testing/restorable-region.ts";

/** An entry of S3's answer to a list. */
const LISTED_BYTES = 260;
const METHODS = ["get", "head", "list", "putIfAbsent", "now"] as const;

interface Cost {
  readonly requests: Readonly<Record<string, number>>;
  readonly bytes: number;
}

/** Manifests of the two weeks before, and the trash lists of as many deleted ones. */
async function addHistory({ bucket, nowMs }: RestorableRegion, manifests: number): Promise<void> {
  const ids = Array.from({ length: manifests }, (_, n) => {
    const time = new Date(nowMs - DAY - 40_000 * n).toISOString().replaceAll(/[-:]/g, "");
    return `g000001-${time}-d0-${"0".repeat(16)}`;
  });
  for (const id of ids) await bucket.putIfAbsent(manifestKey(CLUSTER, id), Buffer.alloc(3000));
  const trash = Buffer.from(JSON.stringify({ fmt: 1, cluster: CLUSTER, manifests: ids, objects: [] }));
  for (let day = 0; day < 6; day++) await bucket.putIfAbsent(`v1/${CLUSTER}/trash/${day}.json`, trash);
}

async function costOf(bucket: ObjectStore, work: () => Promise<unknown>): Promise<Cost> {
  const spies = METHODS.map((method) => vi.spyOn(bucket, method));
  await work();
  const answers = spies.flatMap(({ mock }) => mock.settledResults.map(({ value }): unknown => value));
  const requests = Object.fromEntries(spies.map(({ mock }, at) => [METHODS[at] ?? "", mock.calls.length]));
  for (const spy of spies) spy.mockRestore();
  const sizes = answers.map((it) =>
    it instanceof Uint8Array ? it.length : Array.isArray(it) ? it.length * LISTED_BYTES : 0,
  );
  return { requests, bytes: sizes.reduce((sum, size) => sum + size, 0) };
}

async function costsWith(manifests: number, mode: "plain" | "encrypted"): Promise<Record<string, Cost>> {
  const region = new RestorableRegion(mode);
  onTestFinished(async () => region.close());
  await region.giveHistory();
  await (await region.start()).tick(MINUTE);
  await addHistory(region, manifests);
  const objects = await region.open();
  expect((await listCheckpoints(objects, CLUSTER)).length).toBeGreaterThan(manifests);
  const watch = new GenerationWatch({
    ...{ objects, cluster: { name: CLUSTER, generation: 1 }, whyUnread: undefined },
    others: () => 0,
    checkOwnership: async () => "own",
    onRestore: () => expect.unreachable(),
    onFailed: () => expect.unreachable(),
  });
  watch.close();
  const start = await costOf(region.bucket, async () => region.start());
  const takeDelta = async (row: string): Promise<unknown> => (region.member.write(row), region.member.take("d0"));
  const firstDelta = await costOf(region.bucket, async () => takeDelta("a"));
  const delta = await costOf(region.bucket, async () => takeDelta("b"));
  const idleHour = await costOf(region.bucket, async () => {
    for (let minute = 0; minute < 60; minute++) await Promise.all([region.member.tick(MINUTE), watch.check()]);
  });
  expect(region.member.upkeep.fault).toBeUndefined();
  return { start, firstDelta, delta, idleHour };
}

test.each(["plain", "encrypted"] as const)(
  "a start, a delta and an idle hour cost the same with 30,000 manifests as with 100, in a %s store",
  async (mode) => {
    const [young, old] = [await costsWith(100, mode), await costsWith(30_000, mode)];
    for (const [work, { requests, bytes }] of Object.entries(young)) {
      expect(old[work]?.requests, work).toEqual(requests);
      // Random ids compress a little differently.
      expect((old[work]?.bytes ?? NaN) / bytes, work).toBeCloseTo(1, 1);
    }
    expect(young["delta"]?.requests).toMatchObject({ list: 0, putIfAbsent: 2 });
  },
);

test.each([
  ["latest", true],
  ["now", false],
])("a restore from %s lists the store once", async (from, isDryRun) => {
  const region = new RestorableRegion();
  onTestFinished(async () => region.close());
  await region.giveHistory();
  await (await region.start()).tick(MINUTE);
  const list = vi.spyOn(region.bucket, "list");
  await region.restore(from, { isDryRun });
  const whole = list.mock.calls.filter(([prefix, range]) => prefix.endsWith("/m/") && range?.after === undefined);
  expect(whole).toHaveLength(1);
});
