/** Ranks keep rows in order, and change for few of them. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ranksAfter } from "./ranks.ts";

test("ranks ascend, also where the present ones leave no room", async () => {
  const present = fc.array(fc.option(fc.integer({ min: -20, max: 20 }), { nil: undefined }));
  await fc.assert(
    fc.property(present, (before) => {
      const ranks = ranksAfter(before);
      expect(ranks).toHaveLength(before.length);
      expect(ranks).toEqual([...new Set(ranks)].sort((a, b) => a - b));
    }),
  );
});

test("a row that moves is the only one with a new rank", () => {
  const [first, ...others] = ranksAfter([undefined, undefined, undefined, undefined]);
  expect(ranksAfter([...others, first]).slice(0, -1)).toEqual(others);
  expect(ranksAfter([others[2], first, others[0], others[1]]).slice(1)).toEqual([first, others[0], others[1]]);
});
