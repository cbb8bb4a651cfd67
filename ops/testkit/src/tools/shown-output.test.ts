/** The manual's sample output may differ from a real run in numbers and spacing, but not in words or order. */
import { expect, test } from "vitest";
import { firstMissingLine } from "./shown-output.ts";

const PRINTED = "id        rows\nab12cd34ef  1,200\ndone in 0.5 s\n";

test.each([
  ["id  rows\n99ffee0011  7\ndone in 12 s", undefined],
  ["id …\ndone in 1 s", undefined],
  ["id  rows\nfinished in 0.5 s", "finished in 0.5 s"],
  ["done in 0.5 s\nid rows", "id rows"],
])("%j lacks %s", (shown, missing) => {
  expect(firstMissingLine(shown, PRINTED)).toBe(missing);
});
