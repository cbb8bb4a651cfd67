/** The alarm under a wall clock that jumps. */
import { afterEach, expect, test, vi } from "vitest";
import { startAlarm } from "./alarm.ts";

const HOUR_MS = 3_600_000;
afterEach(() => void vi.useRealTimers());

test.each([
  ["* * * * * *", 0, 20],
  ["* * * * * *", 8 * HOUR_MS, 20],
  ["* * * * * *", 24 * HOUR_MS, 20],
  ["* * * * * *", -2 * HOUR_MS, 20],
  ["*/10 * * * * *", -2 * HOUR_MS, 2],
  ["5 * * * * *", 10_000, 1],
  ["0 0 3 * * *", 8 * HOUR_MS, 1],
  ["0 0 3 * * *", -2 * HOUR_MS, 0],
])("%s after a jump of %i ms rings %i times in 20 seconds", async (expression, jumpMs, times) => {
  vi.useFakeTimers({ now: Date.UTC(2026, 0, 1), toFake: ["Date", "setInterval", "clearInterval"] });
  let rings = 0;
  const stop = startAlarm(
    expression,
    () => rings++,
    (seconds, look) => {
      const timer = setInterval(look, seconds * 1000);
      return () => clearInterval(timer);
    },
  );
  vi.setSystemTime(Date.now() + jumpMs);
  vi.advanceTimersByTime(20_000);
  await stop();
  vi.advanceTimersByTime(20_000);
  expect(rings).toBe(times);
});
