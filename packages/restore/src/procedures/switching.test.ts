/** A plan warns of an outage exactly when turns cannot prevent one. */
import { expect, test } from "vitest";
import { switchingLines } from "./switching.js";

function warningsFor(
  size: number,
  more: { inTurns?: boolean; older?: string; unwritable?: string; unsettled?: string } = {},
): string {
  const nodes = Array.from({ length: size }, (_, index) => `n${index}`);
  const lines = switchingLines({ switching: { nodes, inTurns: true, ...more } });
  return lines.filter((line) => line.startsWith("warning")).join("\n");
}

test("two to four agents need no warning", () => {
  expect([2, 3, 4].map((size) => warningsFor(size))).toEqual(["", "", ""]);
});

test("an agent with a full disk or an unfinished restore is named", () => {
  expect(warningsFor(1, { unwritable: "iad-1" })).toContain("write to their disks: iad-1");
  expect(warningsFor(3, { unsettled: "iad-2" })).toContain("previous restore: iad-2");
});

test("a lone agent, a large or mixed cluster, and --at-once each get one", () => {
  expect(warningsFor(1)).toContain("the only running agent");
  expect(warningsFor(9)).toContain("up to 3 agents restart together");
  expect(warningsFor(3, { older: "iad-2" })).toContain("iad-2");
  expect(warningsFor(3, { inTurns: false })).toContain("all agents restart at once");
});
