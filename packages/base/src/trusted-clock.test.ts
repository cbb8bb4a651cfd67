/** Which time an agent believes. The right time is 0 here, and all clocks are given in hours. */
import { expect, test } from "vitest";
import { type ClockReport, TrustedClock, safeWallMsOf } from "./trusted-clock.ts";

const HOUR_MS = 3_600_000;
const at = (hours: number) => ({ monotonicMs: 0, wallMs: hours * HOUR_MS });
const peer = (hours: number, trusted?: number): ClockReport => ({
  clockOffsetMs: hours * HOUR_MS,
  trustedOffsetMs: trusted && trusted * HOUR_MS,
});

/** The believed time, the time of stamps, and the fault. */
function stateOf(clock: TrustedClock, hours: number): unknown[] {
  const now = clock.read(at(hours));
  return [now.wallMs / HOUR_MS, safeWallMsOf(now) / HOUR_MS, clock.fault(at(hours))?.kind];
}

function confirmed(): TrustedClock {
  const clock = new TrustedClock(at(0));
  clock.onReports([peer(0)], at(0));
  return clock;
}

test.each([2, -8760])("a jump of %i hours changes nothing, before and after others were asked", (hours) => {
  const clock = confirmed();
  for (const witnesses of [[], [peer(0)], [peer(0), peer(0)]]) {
    clock.onReports(witnesses, at(hours));
    expect(stateOf(clock, hours)).toEqual([0, 0, "wrong"]);
  }
  expect(stateOf(clock, 0)).toEqual([0, 0, undefined]);
});

test("a jump that others confirm counts, as after a suspend", () => {
  const clock = confirmed();
  clock.onReports([peer(5)], at(5));
  expect(stateOf(clock, 5)).toEqual([5, 5, undefined]);
});

test.each([[[peer(0), peer(0)]], [[peer(0, 0)]]])(
  "an agent that starts with a wrong clock takes the others' time",
  (witnesses) => {
    const clock = new TrustedClock(at(2));
    clock.onReports(witnesses, at(2));
    expect(stateOf(clock, 2)).toEqual([0, 0, "wrong"]);
  },
);

test.each([
  ["knows that its own is wrong", peer(2, 0)],
  ["has just started too", peer(2)],
  ["believes it", peer(2, 2)],
])("a starting agent takes the confirmed time, although one peer has the same wrong clock and %s", (_, alike) => {
  const clock = new TrustedClock(at(2));
  clock.onReports([alike, peer(0, 0), peer(0, 0)], at(2));
  expect(stateOf(clock, 2)).toEqual([0, 0, "wrong"]);
});

test("half of the starting agents confirm no time, and stamp by the earliest clock", () => {
  const clock = new TrustedClock(at(2));
  clock.onReports([peer(2), peer(0), peer(0)], at(2));
  expect([clock.isConfirmed, ...stateOf(clock, 2)]).toEqual([false, 2, 0, "disputed"]);
});

test("the time before a jump counts again once most agents believe it", () => {
  const clock = confirmed();
  clock.followHost(at(2));
  clock.onReports([peer(0)], at(2));
  expect(stateOf(clock, 2)).toEqual([0, 0, "wrong"]);
});

test("a peer that agrees does not hide the half of a cluster that has confirmed another time", () => {
  const clock = confirmed();
  clock.onReports([peer(0, 0), peer(2, 2), peer(2, 2)], at(0));
  expect(stateOf(clock, 0)).toEqual([0, 0, "disputed"]);
});

test.each([
  [peer(2), undefined],
  [peer(-2), undefined],
  [peer(2, 0), undefined],
  [peer(2, 2), "disputed"],
])("one peer's clock moves no confirmed time", (witness, fault) => {
  const clock = confirmed();
  clock.onReports([witness], at(0));
  expect(stateOf(clock, 0)).toEqual([0, 0, fault]);
});

test("two agents that start with different clocks stamp by the earlier one, until the other tier confirms one", () => {
  const [ahead, right] = [new TrustedClock(at(2)), new TrustedClock(at(0))];
  ahead.onReports([peer(0)], at(2));
  right.onReports([peer(2)], at(0));
  expect([stateOf(ahead, 2), stateOf(right, 0)]).toEqual([
    [2, 0, "disputed"],
    [0, 0, "disputed"],
  ]);
  right.confirm();
  ahead.onReports([right.report(at(0))], at(2));
  expect([stateOf(ahead, 2), stateOf(right, 0)]).toEqual([
    [0, 0, "wrong"],
    [0, 0, undefined],
  ]);
});

test("an agent without witnesses follows a jump, but its stamps do only once that is confirmed", () => {
  const clock = confirmed();
  clock.followHost(at(2));
  expect(stateOf(clock, 2)).toEqual([2, 0, "unconfirmed"]);
  clock.followHost(at(0));
  expect(stateOf(clock, 0)).toEqual([0, 0, undefined]);
  clock.followHost(at(3));
  clock.confirm();
  expect(stateOf(clock, 3)).toEqual([3, 3, undefined]);
});

test("an agent that starts without witnesses stamps from its last known time on", () => {
  const clock = new TrustedClock(at(8760));
  clock.capTimestampsAt(-HOUR_MS, at(8760));
  expect(stateOf(clock, 8760)).toEqual([8760, -1, undefined]);
});
