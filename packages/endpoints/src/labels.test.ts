/** A stored zero keeps meaning "not set", and can be told from a missing weight. */
import { expect, test } from "vitest";
import { hasIgnoredZeroWeight, weightOf } from "./labels.ts";

test.each([
  [{}, 1, false],
  [{ weight: null }, 1, false],
  [{ weight: "" }, 1, false],
  [{ weight: 0 }, 1, true],
  [{ Weight: -1 }, 1, true],
  [{ tags: "a,patina.weight=0" }, 1, true],
  [{ weight: 0, tags: '["patina.weight=0.2"]' }, 0.2, false],
  [{ weight: 0.0001, tags: "patina.weight=0" }, 0.001, false],
])("%j has the weight %d", (row, weight, isIgnored) => {
  expect([weightOf(row), hasIgnoredZeroWeight(row)]).toEqual([weight, isIgnored]);
});
