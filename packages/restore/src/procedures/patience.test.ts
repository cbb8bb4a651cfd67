/** A restore command gives up on a dead host soon, but not on one that is merely slow. */
import { expect, test } from "vitest";
import { type Condition, Patience, type StageState, StagingWait } from "./patience.ts";

const SMALL = { bytes: 0, storedBytes: 0 };
const LARGE = { bytes: 1e9, storedBytes: 2e8 };

/** Each agent's conditions by the second at which they begin. Returns the second at which the command stops waiting. */
function secondsWaited(agents: readonly Record<number, Condition>[], size = SMALL): number {
  const patience = new Patience(size, 0);
  const conditions = new Map<number, Condition>();
  for (let second = 0; ; second++) {
    for (const [index, { [second]: condition }] of agents.entries())
      if (condition !== undefined) conditions.set(index, condition);
    for (const [index, condition] of conditions) patience.observe(String(index), condition, second * 1000);
    if (patience.isOver) return second;
  }
}

const HEALTHY = { 0: "progressing", 31: "restarting", 34: "progressing", 45: "ready" } as const;

test("a host that dies in its turn adds nothing to the time that its peers have waited", () => {
  expect(secondsWaited([{ 0: "progressing", 1: "restarting" }, HEALTHY])).toBe(45);
});

test("the last host gets thirty seconds, or three times that of the slowest restart", () => {
  expect(secondsWaited([{ 0: "progressing", 40: "restarting" }, HEALTHY])).toBe(70);
  const slow = [
    { 0: "restarting", 60: "ready" },
    { 0: "restarting", 140: "ready" },
  ] as const;
  expect(secondsWaited(slow)).toBe(140);
});

test("a large checkpoint extends the wait for a restarting host", () => {
  expect(secondsWaited([{ 0: "restarting" }, { 0: "ready" }], LARGE)).toBe(330);
});

test("while no agent is ready, a restarting one gets the full time", () => {
  expect(secondsWaited([{ 0: "restarting" }])).toBe(481);
  expect(secondsWaited([{ 0: "restarting" }, { 0: "stuck" }])).toBe(481);
});

test("an agent that should keep its port open gets ten seconds, or thirty if no agent is ready", () => {
  expect(secondsWaited([{ 0: "silent" }, { 0: "ready" }])).toBe(10);
  expect(secondsWaited([{ 0: "silent" }, { 0: "ready" }], LARGE)).toBe(110);
  expect(secondsWaited([{ 0: "silent" }])).toBe(30);
});

/** Each stage is built until its second, and then has its outcome. Returns how and when the wait ends. */
function stagingOf(outcomes: readonly (readonly [number, StageState])[], bytes = 0): [string, number] {
  const wait = new StagingWait(bytes, 0);
  for (let second = 0; ; second++) {
    const stages = outcomes.map(([at, state]) => (second < at ? "building" : state));
    const verdict = wait.judge(stages, second * 1000);
    if (verdict !== "wait") return [verdict, second];
  }
}

const readyAt = (second: number) => [second, "ready"] as const;
const NEVER = readyAt(Infinity);

test("the wait for the stages ends with the last outcome, or soon after most are ready", () => {
  expect(stagingOf([readyAt(1), [3, "out"]])).toEqual(["done", 3]);
  expect(stagingOf([readyAt(1), readyAt(1), NEVER])).toEqual(["done", 3]);
  expect(stagingOf([readyAt(1), readyAt(20), NEVER])).toEqual(["done", 30]);
  expect(stagingOf([[0, "out"], readyAt(1), readyAt(40)])).toEqual(["done", 40]);
});

test("unless most stages are ready, they are overdue after a time that allows for the size", () => {
  expect(stagingOf([readyAt(1), NEVER])).toEqual(["overdue", 60]);
  expect(stagingOf([NEVER], 2e8)).toEqual(["overdue", 260]);
});

test("an agent that cannot switch is awaited only while others make progress", () => {
  expect(secondsWaited([{ 0: "stuck" }, { 0: "failing" }, HEALTHY])).toBe(45);
  expect(secondsWaited([{ 0: "stuck" }, { 0: "stuck" }])).toBe(10);
  expect(secondsWaited([{ 0: "stuck", 5: "progressing", 90: "ready" }])).toBe(90);
});

test("a short outage of the store does not fail the command", () => {
  expect(secondsWaited([{ 0: "failing", 100: "progressing", 110: "ready" }])).toBe(110);
  expect(secondsWaited([{ 0: "failing" }])).toBe(120);
});

test.each([35_000, 3_600_000])("a command that was suspended for %i ms polls again before it gives up", (pauseMs) => {
  const patience = new Patience(SMALL, 0);
  patience.observe("restarting", "restarting", 0);
  patience.observe("healthy", "ready", pauseMs);
  // This poll was under way when the command was suspended.
  patience.observe("restarting", "restarting", 250);
  expect(patience.isOver).toBe(false);
  patience.observe("restarting", "restarting", pauseMs);
  expect(patience.isOver).toBe(true);
});
