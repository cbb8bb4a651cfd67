/** A wait fails for a condition that is not met, and never for a look that came late. */
import { expect, test } from "vitest";
import { ExpectationFailed, expectWithin, until } from "./until.ts";

/** Holds this thread up, as a starved computer does. */
const stall = (ms: number): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test("a condition that a slow look finds met has been met, and only a promised delay fails", async () => {
  const tookMs = await until("it is met", () => stall(20) === "timed-out", 1);
  expect(() => expectWithin(1, tookMs)).toThrow(ExpectationFailed);
  expect(() => expectWithin(tookMs, tookMs)).not.toThrow();
});

test("a look that began in time and ended late is followed by another", async () => {
  let looks = 0;
  await until("it is met", () => stall(300) === "timed-out" && ++looks === 2, 200);
  expect(looks).toBe(2);
});

test("a condition that is never met fails with what was seen last", async () => {
  const seen = (): string => "two rows of three";
  await expect(until(seen, () => false, 1)).rejects.toThrow("two rows of three");
});
