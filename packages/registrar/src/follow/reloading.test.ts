/** When a loss of services or checks counts. A real reload is in `ops/e2e`. */
import { expect, test } from "vitest";
import { isSettled, partsOf } from "./reloading.js";

test.each<[string, number[], boolean]>([
  ["nothing is lost", [0, 0], true],
  ["a loss is new", [1, 1, 1], false],
  ["a loss has lasted", [1, 1, 1, 1], true],
  ["a deploy takes more away", [1, 3, 5, 7], true],
  ["a reload takes all away", [100, 200, 300, 400], false],
  ["a reload puts them back, with a pause", [400, 2, 2, 2], false],
  ["all are back for one look", [400, 0], false],
  ["all are back for two", [400, 0, 0], true],
  ["a reload has left one out", [400, 1, 1, 1, 1], true],
])("%s", (_, counts, wanted) => {
  const losses = counts.map((length) => partsOf(Array.from({ length }, (_it, at) => String(at))));
  expect(isSettled(losses)).toBe(wanted);
});
