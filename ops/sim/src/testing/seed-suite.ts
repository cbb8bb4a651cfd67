/** Tests a range of seeds: none has findings, and together they take every rare path. Several ranges can run side by side. */
import { describe, expect, test } from "vitest";
import { Tally } from "../coverage/tally.ts";
import { failureText } from "../run/failure.ts";
import { runSeed } from "../run/run-seed.ts";

const SEEDS_PER_TEST = 50;
/** Only one seed in hundreds takes these paths, so `few-seeds.sized.cpu.slow.test.ts` has a case for each. */
const RAREST = new Set(["a start was numbered below one that was gone", "rows waited for what a lost node alone held"]);

/** Includes seed `last`. */
export function testSeeds(from: number, last: number): void {
  const tally = new Tally();
  describe("healed clusters converge without breaking a rule", () => {
    const groups = Math.ceil((last + 1 - from) / SEEDS_PER_TEST);
    const firsts = Array.from({ length: groups }, (_, group) => from + group * SEEDS_PER_TEST);
    test.each(firsts)("seeds from %i", (first) => {
      for (let seed = first; seed < first + SEEDS_PER_TEST && seed <= last; seed++) {
        const result = runSeed(seed);
        tally.add(result.paths);
        expect(result.problems, result.problems.length > 0 ? failureText(result) : "").toEqual([]);
      }
    });
  });
  test("the seeds take every rare path", () => {
    expect(tally.missed().filter((path) => !RAREST.has(path))).toEqual([]);
  });
}
