/** The times of renewals, for a region of any size. */
import { Rng } from "@patina/base";
import { expect, test } from "vitest";
import { isRenewalDue, hasPauseElapsed, pauseMs, validityAt } from "./schedule.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

test("a certificate is due after a third of its life, and never outlasts its authority", () => {
  const { fromMs, untilMs } = validityAt(0, Infinity);
  expect([isRenewalDue(fromMs, 9 * DAY_MS), isRenewalDue(fromMs, 10 * DAY_MS), untilMs]).toEqual([
    false,
    true,
    30 * DAY_MS,
  ]);
  expect(validityAt(0, DAY_MS).untilMs).toBe(DAY_MS);
});

test.each([10, 500, 5000])(
  "%i hosts ask less while the signers are down for a week, and return spread out",
  (hosts) => {
    const rng = new Rng(hosts);
    const backMs = 7 * DAY_MS;
    const inSecond = new Map<number, number>();
    let [asked, lastMs] = [0, 0];
    for (let host = 0; host < hosts; host++) {
      let atMs = 0;
      for (let failures = 1; atMs < backMs; failures++, asked++) atMs += pauseMs(hosts, failures, rng.float());
      const second = Math.floor(atMs / 1000);
      inSecond.set(second, (inSecond.get(second) ?? 0) + 1);
      lastMs = Math.max(lastMs, atMs);
    }
    expect(asked / hosts / (backMs / HOUR_MS)).toBeLessThan(1.5);
    expect(Math.max(...inSecond.values())).toBeLessThan(15);
    expect(lastMs - backMs).toBeLessThanOrEqual(HOUR_MS);
  },
);

test("a clock that is set back does not make the pause longer", () => {
  const asking = { atMs: DAY_MS, pauseMs: 1000 };
  expect([0, DAY_MS + 999, DAY_MS + 1000].map((nowMs) => hasPauseElapsed(asking, nowMs))).toEqual([true, false, true]);
});
