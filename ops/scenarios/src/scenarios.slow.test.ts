/** Every simulated scenario passes with several seeds. */
import { defaultMembershipConfig } from "@patina/membership";
import { expect, test } from "vitest";
import { SCENARIOS } from "./list.ts";
import { playStalls } from "./slowness.ts";

test.each(SCENARIOS.map((scenario) => [scenario.id, scenario] as const))("scenario %s passes", (_id, { play }) => {
  expect([1, 2].flatMap((seed) => play(seed))).toEqual([]);
});

test("without the check for late timers, stalled nodes accuse running ones", () => {
  expect(playStalls(1, { ...defaultMembershipConfig, lateTickMs: Infinity }).accused).toBeGreaterThan(20);
});
