/** Regular work shares one timer. */
import { setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { everySeconds, everySecondsWithoutOverlap, Repeater } from "./repeat.ts";

function byHand(): { repeater: Repeater; clocks: Set<() => void>; pass: (seconds: number) => void } {
  const clocks = new Set<() => void>();
  const repeater = new Repeater((tick) => {
    clocks.add(tick);
    return () => void clocks.delete(tick);
  });
  const pass = (seconds: number): void => {
    for (let second = 0; second < seconds; second++) for (const tick of clocks) tick();
  };
  return { repeater, clocks, pass };
}

test("all work runs from one timer, which ends with the last of it", () => {
  const { repeater, clocks, pass } = byHand();
  const calls: string[] = [];
  const stops = [repeater.everySeconds(1, () => calls.push("a")), repeater.everySeconds(2, () => calls.push("b"))];
  pass(4);
  expect([calls.join(""), clocks.size]).toEqual(["aabaab", 1]);
  for (const stop of stops) stop();
  expect(clocks.size).toBe(0);
});

test("slow work does not overlap itself", async () => {
  const { repeater, pass } = byHand();
  const ends: (() => void)[] = [];
  const work = async (): Promise<void> => new Promise((resolve) => ends.push(resolve));
  everySecondsWithoutOverlap(1, work, (seconds, run) => repeater.everySeconds(seconds, run));
  pass(3);
  ends[0]?.();
  await setImmediate();
  pass(3);
  expect(ends).toHaveLength(2);
});

test("work that begins under faked timers runs after them", async () => {
  vi.useFakeTimers();
  let calls = 0;
  const stop = everySeconds(1, () => calls++);
  vi.useRealTimers();
  await expect.poll(() => calls, { timeout: 30_000 }).toBeGreaterThan(0);
  stop();
});
