/** Regions of one, two and three workers without routers report true ages, and call no running app absent. */
import { describe, expect, test } from "vitest";
import { episodesOf, playStandalone } from "./standalone-region.ts";

describe.each([2, 3])("in a region of %i", (workers) => {
  test.each([
    { fault: "full disk", interruption: "restart", faulty: 0, interrupted: 1 },
    { fault: "full disk", interruption: "removal", faulty: 1, interrupted: 0 },
    { fault: "partition", interruption: "power loss", faulty: 0, interrupted: 0 },
  ] as const)("a $interruption during a $fault breaks no rule", async (episode) => {
    const { violations, judgedCount } = await playStandalone(1, workers, [episode]);
    expect(violations.join("\n")).toBe("");
    expect(judgedCount).toBeGreaterThan(0);
  });
});

test.each([1, 2, 3])("random episodes break no rule in a region of %i", async (workers) => {
  for (const seed of [1, 2]) {
    const { violations } = await playStandalone(seed, workers, episodesOf(seed, workers));
    expect(violations, `seed ${seed}`).toEqual([]);
  }
});
