/**
 * Tests a range of fleet seeds: none has findings, and together they take every rare path. Several ranges can run side by side.
 */
import { describe, expect, test } from "vitest";
import { Tally } from "../../coverage/tally.ts";
import { TIER_PATHS } from "../checkers/findings.ts";
import { runTierSeed } from "../run/run-tier-seed.ts";
import { tierFailureText } from "../run/tier-failure.ts";

const SEEDS_PER_TEST = 20;

export function testTierSeeds(from: number, count: number): void {
  const tally = new Tally(TIER_PATHS);
  describe("healed fleets become consistent without breaking a rule", () => {
    const firsts = Array.from({ length: count / SEEDS_PER_TEST }, (_, group) => from + group * SEEDS_PER_TEST);
    test.each(firsts)("seeds from %i", (first) => {
      for (let seed = first; seed < first + SEEDS_PER_TEST; seed++) {
        const result = runTierSeed(seed);
        tally.add(result.paths);
        expect(result.problems, result.problems.length > 0 ? tierFailureText(result) : "").toEqual([]);
      }
    });
  });
  test("the seeds take every rare path", () => {
    expect(tally.missed()).toEqual([]);
  });
}
