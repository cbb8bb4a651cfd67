/** What a router concludes from the order of a region's heartbeats. */
import { expect, test } from "vitest";
import { Publishers } from "./publishers.ts";

test.each([
  ["one publisher", "aaaa", [0, 5000, 10_000, 15_000], 15_000],
  ["a rival that is overwritten at once", "aabab", [0, 5000, 9999, 10_000, 14_999], 0],
  ["a successor", "abbb", [0, 5000, 10_000, 15_000], 10_000],
  ["a pause of days", "aa", [0, 3e8], 30_000],
])("the time without a rival, with %s", (_, apis, timesMs, wanted) => {
  const publishers = new Publishers();
  timesMs.forEach((atMs, n) => {
    publishers.recordHeartbeat("iad", apis[n], atMs);
    publishers.recordHeartbeat("fra", `other-${n}`, atMs);
  });
  expect(["iad", "syd"].map((it) => publishers.of(it).solePublisherMs)).toEqual([wanted, 0]);
});

test.each([
  ["two that take turns", "aaabab", "a"],
  ["two whose heartbeats overtake each other", "abbaabba", "b"],
  ["a publisher that has restarted", "aaaba", undefined],
  ["one that restarts now and then", "aaabaaaba", undefined],
  ["successors", "abcd", undefined],
  ["a partition that has ended", "abababbb", undefined],
])("the rival, with %s", (_, apis, wanted) => {
  const publishers = new Publishers();
  for (const [n, api] of apis.split("").entries()) publishers.recordHeartbeat("iad", api, n * 5000);
  expect(publishers.of("iad").rival).toBe(wanted);
});
