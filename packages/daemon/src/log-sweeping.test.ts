/** How long the main thread rests between two sweeps. */
import { expect, test } from "vitest";
import { sweepPauseMs } from "./log-sweeping.ts";

test("the pause grows with the work, but not with a freeze of the process", () => {
  expect([0.1, 10, 3_600_000].map(sweepPauseMs)).toEqual([50, 250, 5000]);
});
