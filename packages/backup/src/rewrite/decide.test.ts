/** The edges of the bounds, which tests on real clocks cannot hit. */
import { expect, test } from "vitest";
import { ACTIONS, decideRowRewrite } from "./decide.ts";

test.each([
  [10n, 1, { kind: "write", unlessAfter: 10n }],
  [11n, 1, { why: "earlier" }],
  [20n, 1, { why: "earlier" }],
  [21n, 1, { kind: "write", unlessAfter: 21n }],
  [30n, 0, { kind: "write", unlessAfter: 30n }],
  [31n, 0, { why: "newer" }],
  [21n, 2, { why: "newer" }],
])("a row that was written or deleted at %s in epoch %i", (hlc, epoch, expected) => {
  const bounds = { earlier: { after: 10n, upTo: 20n }, until: 30n, epoch: 1 };
  const row = {
    wanted: [1n],
    bounds,
    owners: { wanted: "a", present: undefined },
    hasMoved: false,
    isRegistered: false,
  };
  for (const values of [[2n], undefined]) {
    const present = { values, stamp: { hlc, epoch } };
    expect(decideRowRewrite({ ...row, present }, { actions: ACTIONS, mayHandOver: true })).toMatchObject(expected);
  }
});

test.each([
  [30n, { kind: "write", action: "insert" }],
  [31n, { why: "doubtful" }],
])("a row without a trace, if the deletions up to %s are forgotten", (forgottenUpTo, expected) => {
  const row = {
    wanted: [1n],
    present: { values: undefined, stamp: undefined },
    bounds: { until: 30n, forgottenUpTo },
    owners: { wanted: "a", present: undefined },
    hasMoved: false,
    isRegistered: false,
  };
  expect(decideRowRewrite(row, { actions: ACTIONS, mayHandOver: true })).toMatchObject(expected);
});
