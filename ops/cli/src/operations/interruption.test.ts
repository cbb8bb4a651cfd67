/** Ctrl-C, which npm sends a second time. Without a listener, the signal ends the process at once. */
import { expect, onTestFinished, test, vi } from "vitest";
import { onCtrlC } from "./interruption.ts";

test("the signal that npm repeats is ignored, and a later Ctrl-C is not", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const others = process.listeners("SIGINT");
  const own = () => process.listeners("SIGINT").filter((it) => !others.includes(it));
  let calls = 0;
  onTestFinished(onCtrlC(() => calls++));
  for (let signals = 0; signals < 2; signals++) for (const listener of own()) listener("SIGINT");
  expect([calls, own().length]).toEqual([1, 1]);
  vi.advanceTimersByTime(500);
  expect(own()).toEqual([]);
});
