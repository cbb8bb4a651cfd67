/** Tombstones may be forgotten only when no older write can still arrive anywhere. */
import { HeldTable, type Holdings, Ranges } from "@patina/base";
import { expect, test } from "vitest";
import { Stability } from "./stability.ts";

const [A, B, C] = ["a", "b", "c"] as const;
const NOW = { monotonicMs: 0 };
const held = (heads: Record<string, number>, gaps: Record<string, [number, number]> = {}): Holdings =>
  new Map(
    Object.entries(heads).map(([origin, head]) => {
      const gap = gaps[origin];
      return [origin, { head, gaps: gap === undefined ? Ranges.empty : Ranges.of(...gap) }];
    }),
  );
const plain = (heads: ReadonlyMap<string, number> | undefined) => heads && Object.fromEntries(heads);

/** A round in which all these copies report. */
function round(stability: Stability, reports: Record<string, Holdings>): ReturnType<typeof plain> {
  for (const [copy, holdings] of Object.entries(reports)) stability.recordFullReport(copy, holdings);
  return plain(stability.tryEndRound(Object.keys(reports), NOW));
}

test("needs two rounds of reports from every enlisted copy", () => {
  const stability = new Stability(0);
  for (const member of [A, B]) stability.recordFullReport(member, held({ a: 5, b: 3 }));
  expect(stability.tryEndRound([A, B, C], NOW)).toBeUndefined();
  stability.recordFullReport(C, held({ a: 4, b: 3 }));
  expect(stability.tryEndRound([A, B, C], NOW)).toBeUndefined(); // The candidate is a:4, because C lacks a:5, which others hold.
  expect(stability.tryEndRound([A, B, C], NOW)).toBeUndefined();
  const all = held({ a: 5, b: 3 });
  expect(round(stability, { [A]: all, [B]: all, [C]: all })).toEqual({ a: 4, b: 3 });
  expect(round(stability, { [A]: all, [B]: all, [C]: all })).toEqual({ a: 5, b: 3 });
});

test("nothing becomes stable while one copy stays silent, even if an evicted one reports in its place", () => {
  const stability = new Stability(0);
  for (let reports = 0; reports < 3; reports++) {
    for (const member of [A, B, "evicted"]) stability.recordFullReport(member, held({ a: 5 }));
    expect(stability.tryEndRound([A, B, C], NOW)).toBeUndefined();
  }
});

test("an older write that only one member holds delays forgetting the deletion", () => {
  const stability = new Stability(0);
  // B wrote b:2 before it received the deletion a:7, and no other member has b:2 yet.
  const [without, withIt] = [held({ a: 7, b: 1 }), held({ a: 7, b: 2 })];
  expect(round(stability, { [A]: without, [B]: withIt })).toBeUndefined();
  expect(round(stability, { [A]: without, [B]: withIt })).toBeUndefined();
  expect(round(stability, { [A]: withIt, [B]: withIt })).toEqual({ a: 7, b: 1 });
});

test("counts a member's first report in a round, and origins that only one member knows", () => {
  const stability = new Stability(0);
  stability.recordFullReport(A, held({ a: 2 }));
  stability.recordFullReport(A, held({ a: 9 }));
  expect(round(stability, { [A]: held({ a: 9 }), [B]: held({ a: 2, b: 4 }) })).toBeUndefined();
  expect(round(stability, { [A]: held({ a: 9 }), [B]: held({ a: 9, b: 4 }) })).toBeUndefined();
  expect(round(stability, { [A]: held({ a: 9, b: 4 }), [B]: held({ a: 9, b: 4 }) })).toEqual({ a: 2 });
});

test("counts a gap as not held, and ignores evicted members", () => {
  const stability = new Stability(0);
  const [all, gapped] = [held({ a: 9 }), held({ a: 9 }, { a: [4, 6] })];
  expect(round(stability, { [A]: all, [B]: gapped })).toBeUndefined();
  expect(round(stability, { [A]: all, [B]: gapped })).toBeUndefined();
  expect(round(stability, { [A]: all })).toEqual({ a: 3 });
  expect(round(stability, { [A]: all })).toEqual({ a: 9 });
  expect(stability.tryEndRound([], NOW)).toBeUndefined();
});

test("keeps a candidate for its patience time, because busy members report only after a sync to disk", () => {
  const stability = new Stability(100);
  const roundAt = (monotonicMs: number, b: number): ReturnType<typeof plain> => {
    stability.recordFullReport(A, held({ a: monotonicMs }));
    stability.recordFullReport(B, held({ a: b }));
    return plain(stability.tryEndRound([A, B], { monotonicMs }));
  };
  expect([10, 20, 30, 40, 50, 60, 70].map((ms) => roundAt(ms, 5))).toEqual(Array.from({ length: 7 }, () => undefined));
  expect(roundAt(80, 10)).toEqual({ a: 5 });
});

test("a version that only an evicted member held delays forgetting for a few rounds only", () => {
  const stability = new Stability(0);
  const all = held({ a: 5 });
  round(stability, { [A]: all, [B]: held({ a: 5, b: 3 }) }); // No other member ever received b:3.
  const after = [1, 2, 3, 4, 5].map(() => round(stability, { [A]: all, [C]: all }));
  expect(after).toEqual([undefined, undefined, undefined, undefined, { a: 5 }]);
});

test("reports that refer to this member's holdings never make more stable than the whole reports would", () => {
  const [a, b] = ["a".repeat(48), "b".repeat(48)];
  const upTo = (head: number) => ({ head, gaps: Ranges.empty });
  const mine = new HeldTable();
  const stability = new Stability(0);
  const round = (listed: number, meanwhile: () => void = () => undefined) => {
    stability.recordPartialReport("peer", new Map([[a, upTo(listed)]]), mine);
    meanwhile();
    stability.recordFullReport("self", mine.all());
    return stability.tryEndRound(["peer", "self"], { monotonicMs: 0 });
  };
  mine.set(a, upTo(5));
  mine.set(b, upTo(1));
  // The peer is behind in `a`. It has not reported the version of `b` that arrives after its report.
  expect(round(3, () => mine.set(b, upTo(2)))).toBeUndefined();
  expect(round(4)).toBeUndefined();
  expect(round(5)).toEqual(
    new Map([
      [a, 3],
      [b, 1],
    ]),
  );
});
