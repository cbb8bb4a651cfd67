/** When a node distrusts its own observations. */
import { describe, expect, test } from "vitest";
import { defaultMembershipConfig } from "./config.ts";
import { LocalHealth } from "./health.ts";

describe("local health", () => {
  test("stays between the best and the worst score", () => {
    const health = new LocalHealth(defaultMembershipConfig);
    health.probeAnswered();
    expect(health.score).toBe(0);
    for (let i = 0; i < 20; i++) health.worsen();
    expect(health.score).toBe(defaultMembershipConfig.localHealthMax);
  });

  test("stays bad while timers are late, however many probes are answered, and recovers afterwards", () => {
    const health = new LocalHealth(defaultMembershipConfig);
    const after = (seconds: number, lateMs: number, members = 100): number[] => {
      for (let i = 0; i < seconds; i++) {
        health.noteDelay(lateMs, members);
        health.probeAnswered();
      }
      return [health.score, health.slowdown];
    };
    expect(after(1, 60_000)).toEqual([0, 1]); // A single stall.
    expect(after(100, 5)).toEqual([0, 1]);
    expect(after(100, 15)).toEqual([2, 3]);
    expect(after(100, 5000)).toEqual([7, 8]);
    expect(after(60, 1)).toEqual([0, 1]);
    expect(after(100, 5000, 10)).toEqual([0, 1]); // A small cluster.
  });

  test("never shortens a timeout, although timers fire early", () => {
    const health = new LocalHealth(defaultMembershipConfig);
    for (let i = 0; i < 100; i++) {
      health.noteDelay(-0.9, 100);
      expect([health.score, health.slowdown]).toEqual([0, 1]);
    }
  });

  test("is not affected by a failed probe that all helpers confirm", () => {
    const health = new LocalHealth(defaultMembershipConfig);
    health.probeFailed(0);
    expect(health.score).toBe(0);
    health.probeFailed(3);
    expect(health.score).toBe(3);
  });

  test("counts a silent member once, if helpers cannot reach it either", () => {
    const health = new LocalHealth(defaultMembershipConfig);
    for (let i = 0; i < 20; i++) health.probeFailed(0, "a");
    expect(health.isIsolated).toBe(false);
    for (const member of "bcdefg") health.probeFailed(0, member);
    expect(health.isIsolated).toBe(true);
  });

  test("is worst, and accusations are limited, if more than 30 % of twenty probes failed", () => {
    const health = new LocalHealth(defaultMembershipConfig);
    for (let i = 0; i < 6; i++) health.probeFailed(0);
    expect([health.score, health.isIsolated, health.tryRecordAccusation(0), health.tryRecordAccusation(1)]).toEqual([
      0,
      false,
      true,
      true,
    ]);
    health.probeFailed(0);
    expect([health.score, health.isIsolated, health.tryRecordAccusation(2)]).toEqual([7, true, false]);
    expect([health.tryRecordAccusation(30_001), health.tryRecordAccusation(30_002)]).toEqual([true, false]);
    for (let i = 0; i < 13; i++) health.probeAnswered();
    expect(health.tryRecordAccusation(30_003)).toBe(false);
    health.probeAnswered();
    expect([health.score, health.tryRecordAccusation(30_004)]).toEqual([0, true]);
  });
});
