/** A forgotten deletion has no known writer or time, so a filter that needs them leaves it out. */
import { expect, test } from "vitest";
import { RowFilter } from "./filter.ts";

const ROW = {
  table: "t",
  values: {},
  deleted: true,
  origin: "ab",
  version: 1,
  at: new Date(5000).toISOString(),
  forgotten: true,
} as const;

test.each([
  [{}, true],
  [{ until: 6000 }, true],
  [{ until: 4000 }, false],
  [{ since: 4000 }, false],
  [{ exceptOrigin: ["cd"] }, false],
])("under %j it passes: %s", (filters, passes) => {
  const filter = new RowFilter(filters, new Map());
  expect([filter.passes(ROW), filter.hasUndecided]).toEqual([passes, !passes]);
});
