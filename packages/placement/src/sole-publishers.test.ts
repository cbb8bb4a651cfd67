/** What a router concludes from the order of a region's heartbeats. */
import { expect, test } from "vitest";
import { SolePublishers } from "./sole-publishers.js";

test.each([
  ["one publisher", "aaaa", [0, 5000, 10_000, 15_000], 15_000],
  ["a rival that is overwritten at once", "aabab", [0, 5000, 9999, 10_000, 14_999], 0],
  ["a successor", "abbb", [0, 5000, 10_000, 15_000], 10_000],
  ["a pause of days", "aa", [0, 3e8], 30_000],
])("the time without a rival, with %s", (_, apis, timesMs, wanted) => {
  const publishers = new SolePublishers();
  timesMs.forEach((atMs, n) => {
    publishers.note("iad", apis[n], atMs);
    publishers.note("fra", `other-${n}`, atMs);
  });
  expect([publishers.forMs("iad"), publishers.forMs("syd")]).toEqual([wanted, 0]);
});
