/** When a host that stays away is removed, and whose a row is if hosts share a name. */
import { expect, test } from "vitest";
import type { AbsenceRecord } from "./worker-orders.ts";
import { ABSENCE_MS, AbsenceTracker, type AbsentHost } from "./absences.ts";
import { hostOfRow, hostsOf } from "./worker-hosts.ts";

const LIMIT_MS = 600_000;
const DROP_MS = LIMIT_MS + ABSENCE_MS.rowsKept;

function next(nowMs: number, more: Partial<AbsentHost> = {}, count = new AbsenceTracker(1)): AbsenceRecord | undefined {
  return count.recordsToWrite(
    [{ id: "a", sinceMs: 0, isDeparted: true, record: undefined, ...more }],
    LIMIT_MS,
    nowMs,
    () => true,
  )[0]?.[1];
}

test("a host is removed at the limit, and its rows are dropped three days later, once in each generation", () => {
  const record = { awayMs: LIMIT_MS, isRemoved: true } as const;
  expect([next(LIMIT_MS - 1), next(LIMIT_MS)]).toEqual([undefined, record]);
  expect(next(DROP_MS - 1, { record })).toEqual({ ...record, awayMs: DROP_MS - 1 });
  const dropped = next(DROP_MS, { record });
  expect(dropped?.droppedIn).toBe(1);
  expect(next(2 * DROP_MS, { record: dropped })).toBeUndefined();
  expect(next(60_000, { record: dropped }, new AbsenceTracker(2))?.droppedIn).toBe(2);
});

test("a side of a partition removes a host, and keeps its rows", () => {
  const due = (record?: AbsenceRecord): unknown =>
    new AbsenceTracker(1).recordsToWrite(
      [{ id: "a", sinceMs: 0, isDeparted: true, record }],
      LIMIT_MS,
      DROP_MS,
      () => false,
    )[0]?.[1];
  const removed = { awayMs: DROP_MS, isRemoved: true };
  expect([due(), due({ awayMs: LIMIT_MS, isRemoved: true })]).toEqual([removed, removed]);
});

test("half of a region waits a day longer", () => {
  const isRemovedAt = (ms: number) => next(ms + ABSENCE_MS.withoutDeparture, { isDeparted: false })?.isRemoved;
  expect([isRemovedAt(LIMIT_MS - 1), isRemovedAt(LIMIT_MS)]).toEqual([undefined, true]);
});

test.for([false, undefined])("half of a region removes nobody if a router's confirmation is %s", (isUndivided) => {
  const host = { id: "a", sinceMs: 0, isDeparted: false, record: undefined };
  expect(new AbsenceTracker(1).recordsToWrite([host], LIMIT_MS, DROP_MS, () => isUndivided)).toEqual([
    [host, { awayMs: DROP_MS }],
  ]);
});

test("a region without routers removes a departed host, and later drops its rows", () => {
  const due = (record?: AbsenceRecord): unknown =>
    new AbsenceTracker(1).recordsToWrite(
      [{ id: "a", sinceMs: 0, isDeparted: true, record }],
      LIMIT_MS,
      DROP_MS,
      () => undefined,
    )[0]?.[1];
  const removed = { awayMs: DROP_MS, isRemoved: true } as const;
  expect([due(), due(removed)]).toEqual([removed, { ...removed, droppedIn: 1 }]);
});

test("witnessed time adds up over restarts, and the time between them does not count", () => {
  const [count, host] = [new AbsenceTracker(1), { sinceMs: 1e9, record: { awayMs: LIMIT_MS - 100_000 } }];
  expect([0, 99_000, 100_000].map((ms) => next(1e9 + ms, host, count)?.isRemoved)).toEqual([
    undefined,
    undefined,
    true,
  ]);
});

test("an agent that has only just missed a host acts on no record", () => {
  expect(next(1000, { record: { awayMs: DROP_MS, isRemoved: true } })).toBeUndefined();
});

test("the time counts anew after an operator has lifted the record", () => {
  const count = new AbsenceTracker(1);
  next(LIMIT_MS, { record: { awayMs: LIMIT_MS, isRemoved: true } }, count);
  expect([1, 1.9, 2].map((times) => next(times * LIMIT_MS, {}, count)?.isRemoved)).toEqual([
    undefined,
    undefined,
    true,
  ]);
});

test("a row is its writer's, or else that of the host which had the name then", () => {
  const orders = {
    "tenure/a": { atMs: 300, detail: [] },
    "tenure/b": { atMs: 100, detail: [200] },
    "tenure/y": { atMs: 0, detail: [400] },
  };
  const hosts = hostsOf(orders, ["a", "b", "x", "y"]);
  expect(hosts.map(({ nodes }) => nodes.join(""))).toEqual(["xy", "b", "a"]);
  expect([150, 350, 450].map((ms) => hostOfRow(hosts, "other", ms)?.nodes.join(""))).toEqual(["xy", "b", "xy"]);
  expect(hostOfRow(hosts, "a", 0)?.nodes).toEqual(["a"]);
});
