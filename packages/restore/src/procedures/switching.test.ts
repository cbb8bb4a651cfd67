/** A plan warns of an outage exactly when turns cannot prevent one. */
import { expect, test } from "vitest";
import { needsForce } from "./agent-checks.ts";
import { switchingLines } from "./switching.ts";

function warningsFor(size: number, more: { inTurns?: boolean; older?: string; unsettled?: string } = {}): string {
  const nodes = Array.from({ length: size }, (_, index) => `n${index}`);
  const lines = switchingLines({ switching: { nodes, inTurns: true, ...more } });
  return lines.filter((line) => line.startsWith("warning")).join("\n");
}

test("two to four agents need no warning", () => {
  expect([2, 3, 4].map((size) => warningsFor(size))).toEqual(["", "", ""]);
});

test("an agent with an unfinished restore is named", () => {
  expect(warningsFor(3, { unsettled: "iad-2" })).toContain("previous restore: iad-2");
});

test("a lone agent, a large or mixed cluster, and --at-once each get one", () => {
  expect(warningsFor(1)).toContain("the only running agent");
  expect(warningsFor(9)).toContain("up to 3 agents restart together");
  expect(warningsFor(3, { older: "iad-2" })).toContain("iad-2");
  expect(warningsFor(3, { inTurns: false })).toContain("all agents restart at once");
});

test.each([
  { size: 1, unable: ["a"], isRefused: true },
  { size: 2, unable: ["a"], isRefused: true },
  { size: 3, unable: ["a", "a"], isRefused: false },
  { size: 3, unable: ["a", "b"], isRefused: true },
  { size: 5, unable: ["a", "b"], isRefused: false },
])("faults at $unable of $size agents need --force: $isRefused", ({ size, unable, isRefused }) => {
  const faultAt = (agent: string) => ({ agent, code: "disk-full", reason: "no room" });
  const nodes = Array.from({ length: size }, (_, index) => `n${index}`);
  const switching = { nodes, inTurns: true, unable: unable.map(faultAt), unchecked: [faultAt("c")] };
  expect(needsForce({ switching })).toBe(isRefused);
});
