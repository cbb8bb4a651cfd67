/** When checkpoints are due, which member takes them, and when a claim expires. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Level } from "../manifest/keys.ts";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import { claimPeriod } from "./claim.ts";
import { DEFAULT_SCHEDULE, checkpointDueAt } from "./due.ts";
import { countMembersAhead } from "./turn.ts";

const DAY = 86_400_000;
const due = (nowMs: number, newest: [Level, number][]) => checkpointDueAt(nowMs, new Map(newest), DEFAULT_SCHEDULE);

describe("the next due checkpoint", () => {
  test("is a base if there is none yet", () => {
    expect(due(DAY + 5, [["d0", DAY]])).toEqual({ level: "base", period: 1 });
  });

  test("is of the longest level without one in its period, and each period has only one", () => {
    expect(due(DAY + 9999, [["base", DAY]])).toBeUndefined();
    expect(due(DAY + 10_000, [["base", DAY]])).toMatchObject({ level: "d0" });
    expect(
      due(DAY + 19_999, [
        ["base", DAY],
        ["d0", DAY + 10_000],
      ]),
    ).toBeUndefined();
    expect(
      due(DAY + 300_000, [
        ["base", DAY],
        ["d0", DAY + 299_000],
      ]),
    ).toMatchObject({ level: "d1" });
    expect(
      due(DAY + 3_600_000, [
        ["base", DAY],
        ["d1", DAY + 3_590_000],
      ]),
    ).toMatchObject({ level: "d2" });
    expect(
      due(2 * DAY, [
        ["base", DAY],
        ["d2", 2 * DAY - 1],
      ]),
    ).toEqual({ level: "base", period: 2 });
    expect(
      due(DAY + 3_600_001, [
        ["base", DAY],
        ["d2", DAY + 3_600_000],
      ]),
    ).toBeUndefined();
  });

  test("does not depend on checkpoints dated in the future", () => {
    expect(due(DAY + 5, [["base", 30 * DAY]])).toEqual({ level: "base", period: 1 });
    expect(
      due(DAY + 10_000, [
        ["base", DAY],
        ["d1", 30 * DAY],
      ]),
    ).toMatchObject({ level: "d0" });
    expect(
      due(DAY + 10_000, [
        ["base", DAY],
        ["d0", DAY + 15_000],
      ]),
    ).toBeUndefined();
  });

  test("a restore reads few checkpoints, even if the schedule runs at irregular times", async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 40_000 }), { minLength: 2000, maxLength: 3000 }), (waits) => {
        const newest = new Map<Level, number>();
        const chains = new Map<Level, number>();
        let nowMs = DAY;
        for (const wait of waits) {
          nowMs += wait;
          const next = checkpointDueAt(nowMs, newest, DEFAULT_SCHEDULE);
          if (next === undefined) continue;
          newest.set(next.level, nowMs);
          for (const level of ["base", "d2", "d1", "d0"] as const) {
            if (level === next.level) chains.set(level, (chains.get(level) ?? 0) + 1);
            if (["base", "d2", "d1", "d0"].indexOf(level) > ["base", "d2", "d1", "d0"].indexOf(next.level))
              chains.set(level, 0);
          }
          expect(chains.get("d0") ?? 0).toBeLessThanOrEqual(29);
          expect(chains.get("d1") ?? 0).toBeLessThanOrEqual(11);
          expect(chains.get("d2") ?? 0).toBeLessThanOrEqual(23);
        }
      }),
      { numRuns: 20 },
    );
  });
});

test("members agree on the order, each of them gets a turn, and the first one differs between periods", () => {
  const members = ["a", "b", "c", "d"];
  const first = new Set<string>();
  for (let period = 0; period < 40; period++) {
    const turns = members.map((self) => countMembersAhead(self, [...members].reverse(), "iad", { work: "d0", period }));
    expect(turns.toSorted((a, b) => a - b)).toEqual([0, 1, 2, 3]);
    first.add(members[turns.indexOf(0)] ?? "");
  }
  expect(first.size).toBe(4);
});

describe("a claim", () => {
  const claim = { work: "base", period: 3, generation: 1, ttlMs: 1000 } as const;

  test("is given to one member, and to the next once it has expired", async () => {
    let nowMs = 1_000_000;
    const objects = new MemoryObjectStore("claims", () => nowMs);
    const wanting = async (): Promise<number> => {
      const answers = await Promise.all(["a", "b", "c"].map((by) => claimPeriod(objects, "iad", { ...claim, by })));
      return answers.filter(Boolean).length;
    };
    expect(await wanting()).toBe(1);
    nowMs += 1000;
    expect(await wanting()).toBe(0);
    nowMs += 1001;
    expect(await wanting()).toBe(1);
    expect(await claimPeriod(objects, "iad", { ...claim, period: 4, by: "a" })).toBe(true);
    expect(await claimPeriod(objects, "iad", { ...claim, generation: 2, by: "a" })).toBe(true);
  });
});
