/** Reasons why a copy may be stale. */
import { type Holdings, Ranges } from "@patina/base";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Lag } from "./lag.js";

let nowMs: number;
let holdings: Holdings;
const held = {
  get missingCount(): number {
    return [...holdings.values()].reduce((sum, { gaps }) => sum + gaps.size, 0);
  },
};
let peers: { up: number; reachable: number };
let lag: Lag;

beforeEach(() => {
  [nowMs, holdings, peers] = [0, new Map(), { up: 2, reachable: 1 }];
  lag = lagOf({ boot: 0, hasSeeds: true });
});
afterEach(() => lag.close());

function lagOf(start: { boot: number; hasSeeds: boolean }): Lag {
  const now = () => ({ monotonicMs: nowMs, wallMs: nowMs });
  return new Lag({ ...start, store: { held }, peers: () => peers, now });
}

function after(ms: number): readonly string[] {
  lag.look();
  nowMs += ms;
  lag.look();
  return lag.reasons();
}

test("a current copy with a stream to a peer has none", () => {
  expect(after(3_600_000)).toEqual([]);
});

test("missing versions are reported with their number after a while", () => {
  holdings = new Map([["a".repeat(48), { head: 9, gaps: Ranges.of(3, 5) }]]);
  expect([after(10_000), after(5000)]).toEqual([[], [expect.stringContaining("3 versions are missing")]]);
});

test("live members without any stream are reported; a member that is alone has no reason", () => {
  peers = { up: 2, reachable: 0 };
  expect([after(59_000), after(1000)]).toEqual([
    [],
    [expect.stringContaining("2 members are up, and none is connected")],
  ]);
  peers = { up: 2, reachable: 1 };
  expect(after(1)).toEqual([]);
  peers = { up: 0, reachable: 0 };
  expect(after(3_600_000)).toEqual([]);
});

test("a start number ahead of the clock is reported until the clock catches up", () => {
  peers = { up: 0, reachable: 0 };
  const alone = lagOf({ boot: 3_600_000, hasSeeds: false });
  const unheard = lagOf({ boot: 3_600_000, hasSeeds: true });
  unheard.look();
  expect([alone.reasons(), unheard.reasons()]).toEqual([[], [expect.stringContaining("3600 s ahead of the clock")]]);
  nowMs = 3_540_000;
  expect(unheard.reasons()).toEqual([]);
  for (const each of [alone, unheard]) each.close();
});
