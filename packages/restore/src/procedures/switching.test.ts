/** A plan mentions turns and outages only for agents that have to restart. */
import { expect, test } from "vitest";
import { needsForce } from "./agent-checks.ts";
import { switchingLines } from "./switching.ts";

/** `older` of the agents run 0.7.0. */
function linesFor(size: number, older: number, more: { inTurns?: boolean; unsettled?: string } = {}): string {
  const nodes = Array.from({ length: size }, (_, index) => `n${index}`);
  const restarting = older === 0 ? undefined : { agents: "iad-2", count: older };
  return switchingLines({ switching: { nodes, inTurns: true, restarting, ...more } }).join("\n");
}

test("agents that switch in place need no remark, however many there are", () => {
  expect([1, 3, 9].map((size) => linesFor(size, 0))).toEqual(["", "", ""]);
  expect(linesFor(3, 0, { inTurns: false })).toMatch(/^warning: with --at-once, each agent refuses writes[^\n]*$/);
});

test("agents of 0.7.0 are named, and warned of if turns cannot prevent an outage", () => {
  expect(linesFor(9, 1)).toMatch(/^restart the agents of 0.7.0 in turns.*: iad-2$/);
  expect(linesFor(1, 1)).toContain("the only running agent");
  expect(linesFor(9, 9)).toContain("up to 3 agents restart together");
  expect(linesFor(3, 3, { inTurns: false })).toMatch(/^warning: the agents of 0.7.0 restart at once/);
  expect(linesFor(3, 1, { unsettled: "iad-2" })).toContain("previous restore: iad-2");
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
