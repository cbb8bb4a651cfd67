/** What callers get while a shared request is under way. */
import { expect, test } from "vitest";
import { CachedRequest } from "./latest.ts";

test.each([
  [2000, "down"],
  [40_000, null],
])("%i ms after a failure, a caller that does not wait for the slow next answer gets %s", async (laterMs, failure) => {
  let nowMs = 0;
  const ask = async (): Promise<string> =>
    nowMs === 0 ? Promise.reject(new Error("down")) : new Promise(() => undefined);
  const latest = new CachedRequest(ask, 1000, () => nowMs);
  await latest.refreshIfDue(1000);
  nowMs = laterMs;
  await latest.refreshIfDue(0);
  expect(latest.failure).toBe(failure);
});
