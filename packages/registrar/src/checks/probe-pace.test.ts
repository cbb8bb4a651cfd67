/** Probes that are due together leave the event loop time to read their responses. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { PROBES_PER_TURN, untilProbeMayStart } from "./probe-pace.ts";

test("a thousand probes start in order, a few in each turn", async () => {
  const due = Array.from({ length: 1000 }, (_, at) => at);
  const started: number[] = [];
  const all = Promise.all(due.map(async (at) => untilProbeMayStart().then(() => started.push(at))));
  await nextTurn();
  expect(started).toHaveLength(PROBES_PER_TURN);
  await all;
  expect(started).toEqual(due);
});
