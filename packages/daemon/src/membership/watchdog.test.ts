/** When a silent main thread counts as blocked. */
import { describe, expect, test } from "vitest";
import { BlackBox } from "./black-box.ts";
import { Watchdog } from "./watchdog.ts";

describe("the watchdog", () => {
  const config = { everyMs: 250, abortAfterMs: 2000 };

  function rounds(...each: readonly (readonly [nowMs: number, silentMs: number])[]) {
    const watchdog = new Watchdog(config);
    return each.map(([nowMs, silentMs]) => watchdog.round(nowMs, silentMs));
  }

  test("measures the main thread's silence, and reports it as blocked after the limit", () => {
    const found = rounds([0, 50], [250, 300], [500, 550], [750, 1999], [1000, 2001]);
    expect(found.map(({ lagMs }) => lagMs)).toEqual([50, 300, 550, 1999, 2001]);
    expect(found.map(({ isWedged }) => isWedged)).toEqual([false, false, false, false, true]);
  });

  test("starts over when the whole process was paused", () => {
    const after = [0, 500, 1000, 1500, 2000, 2250];
    const found = rounds([0, 50], ...after.map((ms) => [60_000 + ms, 60_050 + ms] as const));
    expect(found.map(({ lagMs }) => lagMs)).toEqual([50, ...after]);
    expect(found.map(({ isWedged }) => isWedged)).toEqual([false, false, false, false, false, false, true]);
  });
});

describe("the black box", () => {
  test("shows another thread the last records, cut to their limits", () => {
    const box = new BlackBox();
    box.noteStep("frame of in-1", new Uint8Array(10_000).fill(7));
    box.noteRow("machines", new Uint8Array([1, 2, 3]));
    const seen = new BlackBox(box.memory).read();
    expect([seen.step, seen.input.length, seen.input[0], seen.table, [...seen.key]]).toEqual([
      "frame of in-1",
      4096,
      7,
      "machines",
      [1, 2, 3],
    ]);
    box.noteStep("write");
    expect(new BlackBox(box.memory).read()).toMatchObject({ step: "write", table: "" });
  });

  test("measures the time since the last beat", () => {
    const box = new BlackBox();
    box.beat();
    const silentMs = new BlackBox(box.memory).heartbeatOverdueMs;
    expect(silentMs).toBeGreaterThanOrEqual(0);
    expect(silentMs).toBeLessThan(60_000);
  });
});
