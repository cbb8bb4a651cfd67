/** Regular work shares one timer. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { everySeconds, everySecondsAlone } from "./repeat.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("work that begins at different times runs from one timer, which ends with the last of it", () => {
  const calls: string[] = [];
  const stopFirst = everySeconds(1, () => calls.push("a"));
  vi.advanceTimersByTime(400);
  const stopSecond = everySeconds(2, () => calls.push("b"));
  vi.advanceTimersByTime(3600);
  expect([calls.join(""), vi.getTimerCount()]).toEqual(["aabaab", 1]);
  stopFirst();
  stopSecond();
  expect(vi.getTimerCount()).toBe(0);
});

test("slow work does not overlap itself", async () => {
  let calls = 0;
  const stop = everySecondsAlone(1, async () => {
    calls++;
    await new Promise((resolve) => setTimeout(resolve, 2500));
  });
  await vi.advanceTimersByTimeAsync(6500);
  stop();
  expect(calls).toBe(2);
});
