/** Which member takes a due checkpoint, and when another member takes over. */
import { type Level, type Manifest, MemoryObjectStore } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";
import { expect, test } from "vitest";
import { DueCheckpoints, type DueCheckpointsOptions } from "./due-checkpoints.ts";
import { StoreClock } from "../store-clock.ts";

const MEMBERS = ["a", "b", "c"];
const START = Date.UTC(2026, 10, 24, 3);

const BASE = { level: "base", manifest: "g000001-20261124T030000.000Z-base-0123456789abcdef", atMs: START };

class Region {
  nowMs = START;
  notes: readonly CheckpointNote[] = [];
  readonly objects = new MemoryObjectStore("due", () => this.nowMs);

  member(self: string, taking: DueCheckpointsOptions["taking"]): DueCheckpoints {
    return new DueCheckpoints({
      objects: this.objects,
      database: { cluster: { name: "iad", generation: 1 }, checkpoints: { list: () => [...this.notes] } },
      taking,
      self,
      others: () => MEMBERS.filter((it) => it !== self),
      clock: new StoreClock(this.objects, () => this.nowMs),
      onTaken: async () => undefined,
      config: {
        periodMs: { base: 86_400_000, d2: 3_600_000, d1: 300_000, d0: 10_000 },
        turnMs: 0,
        heartbeatMs: 300_000,
      },
    });
  }
}

test("one member takes the first base, and another takes over after 30 seconds without a result", async () => {
  const region = new Region();
  const begun: string[] = [];
  const members = MEMBERS.map((self) =>
    region.member(self, {
      takeBase: async () => {
        begun.push(self);
        throw new Error("this member died");
      },
      takeDelta: async () => "base",
      isTakingBase: false,
    }),
  );
  const tick = async (): Promise<void> => {
    for (const member of members) {
      await member.takeDelta();
      await member.takeBase().catch(() => undefined);
    }
  };
  await tick();
  expect(begun).toHaveLength(1);
  region.nowMs += 20_000;
  await tick();
  expect(begun).toHaveLength(1);
  region.nowMs += 20_000;
  await tick();
  expect(begun).toHaveLength(2);
});

test("a member that already takes a base for an operator takes deltas, and no second base", async () => {
  const region = new Region();
  const levels: Level[] = [];
  const member = region.member("a", {
    takeBase: async () => expect.unreachable("a second base"),
    takeDelta: async (level) => {
      levels.push(level);
      return "base";
    },
    isTakingBase: true,
  });
  for (let period = 0; period < 3; period++) {
    await member.takeDelta();
    await member.takeBase();
    region.nowMs += 10_000;
  }
  expect(levels).toEqual(["d0", "d0", "d0"]);
});

test("a base is taken outside its schedule when no delta can follow the newest checkpoint", async () => {
  const region = new Region();
  region.notes = [BASE];
  region.nowMs += 10_000;
  let bases = 0;
  const member = region.member("a", {
    takeBase: async () => {
      bases++;
      return {} as Manifest;
    },
    takeDelta: async () => "base",
    isTakingBase: false,
  });
  await member.takeBase();
  expect(bases).toBe(0);
  await member.takeDelta();
  await member.takeBase();
  expect(bases).toBe(1);
  region.notes = [{ ...BASE, atMs: region.nowMs }];
  region.nowMs += 10_000;
  await member.takeBase();
  expect(bases).toBe(1);
});

test("a claim from before the store's clock was set back does not hold up the next base", async () => {
  const region = new Region();
  const base = async (): Promise<never> => Promise.reject(new Error("begun"));
  const member = region.member(MEMBERS[0] ?? "", {
    takeBase: base,
    takeDelta: async () => "base",
    isTakingBase: false,
  });
  await expect(member.takeBase()).rejects.toThrow("begun");
  region.notes = [BASE];
  region.nowMs -= 2 * 3_600_000;
  await expect(member.takeBase()).rejects.toThrow("begun");
});

test.each([-30, 30])(
  "the store's time stays right when only this machine's clock jumps by %i minutes",
  async (minutes) => {
    let wallMs = START;
    const clock = new StoreClock(new Region().objects, () => wallMs);
    await clock.nowMs();
    wallMs += minutes * 60_000;
    expect(await clock.nowMs()).toBe(START);
  },
);

test("longer deltas go on once a base has been due for an hour, so that the chain stays short", async () => {
  const region = new Region();
  region.notes = [BASE];
  const levels: Level[] = [];
  const member = region.member("a", {
    takeBase: async () => expect.unreachable(),
    takeDelta: async (level) => (levels.push(level), "unchanged"),
    isTakingBase: false,
  });
  for (const minutes of [1440, 59, 2]) {
    region.nowMs += minutes * 60_000;
    await member.takeDelta();
  }
  expect(levels).toEqual(["d0", "d0", "d2"]);
});
