/** Every duration that a person or a tool writes goes through this parser. */
import { expect, test } from "vitest";
import { durationMs } from "./duration.ts";

test.each([
  ["0", 0],
  ["250ms", 250],
  ["1.5s", 1500],
  ["1h30m", 5_400_000],
  ["2d", 172_800_000],
])("%s is %d ms", (text, ms) => {
  expect(durationMs(text)).toBe(ms);
});

test.each(["", "10", "-1s", "1h 30m", "1w", "s"])("%j is no duration", (text) => {
  expect(durationMs(text)).toBeUndefined();
});
