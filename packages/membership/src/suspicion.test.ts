/** Deadlines, confirmations and stalls of a suspicion. */
import { describe, expect, test } from "vitest";
import { defaultMembershipConfig } from "./config.ts";
import { Suspicions } from "./suspicion.ts";

const at = (monotonicMs: number) => ({ monotonicMs, wallMs: 0 });
const NEVER = -Infinity;

describe("a suspicion", () => {
  test("lasts six times the minimum with one accuser, and the minimum with two more", () => {
    const suspicions = new Suspicions(defaultMembershipConfig);
    expect(suspicions.start("x", "a", 10, at(0))).toBe(30_000);
    expect(suspicions.confirm("x", "b")).toBeCloseTo(30_000 - (25_000 * Math.log(2)) / Math.log(3));
    expect(suspicions.confirm("x", "c")).toBe(5_000);
  });

  test("counts each accuser once, and no more than are wanted", () => {
    const suspicions = new Suspicions(defaultMembershipConfig);
    suspicions.start("x", "a", 10, at(0));
    expect(suspicions.confirm("x", "a")).toBeUndefined();
    expect(suspicions.confirm("x", "b")).toBeDefined();
    expect(suspicions.confirm("x", "b")).toBeUndefined();
    expect(suspicions.confirm("x", "c")).toBeDefined();
    expect(suspicions.confirm("x", "d")).toBeUndefined();
  });

  test("grows with the logarithm of the cluster size, and needs no confirmation in a tiny cluster", () => {
    const suspicions = new Suspicions(defaultMembershipConfig);
    expect(suspicions.start("x", "a", 1_000, at(0))).toBeCloseTo(6 * 12_000);
    expect(suspicions.start("y", "a", 4, at(0))).toBe(5_000);
  });

  test("has only the minimum time left after another member declared the node dead", () => {
    const suspicions = new Suspicions(defaultMembershipConfig);
    suspicions.start("x", "a", 10, at(100));
    expect(suspicions.useShortestTime("x")).toBe(5_100);
    expect(suspicions.onWake("x", 5_100, NEVER, at(5_100))).toEqual({ kind: "dead" });
  });

  test("is extended by the time of a stall", () => {
    const suspicions = new Suspicions(defaultMembershipConfig);
    const atMs = suspicions.start("x", "a", 4, at(0));
    suspicions.extend(3_000);
    expect(suspicions.onWake("x", atMs, NEVER, at(6_000))).toEqual({ kind: "wait", atMs: 8_000 });
    expect(suspicions.onWake("x", 8_000, NEVER, at(8_000))).toEqual({ kind: "dead" });
  });

  test("is renewed if the member was heard from since it began", () => {
    const suspicions = new Suspicions(defaultMembershipConfig);
    const atMs = suspicions.start("x", "a", 4, at(0));
    expect(suspicions.onWake("x", atMs, 1, at(atMs))).toEqual({ kind: "renewed" });
  });

  test("ignores the timers of earlier suspicions", () => {
    const suspicions = new Suspicions(defaultMembershipConfig);
    const first = suspicions.start("x", "a", 4, at(0));
    suspicions.start("x", "a", 4, at(1_000));
    expect(suspicions.onWake("x", first, NEVER, at(9_000))).toEqual({ kind: "stale" });
    suspicions.stop("x");
    expect(suspicions.onWake("x", 6_000, NEVER, at(9_000))).toEqual({ kind: "stale" });
  });
});
