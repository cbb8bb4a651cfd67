/** Which clusters take another's rule for local apps. */
import { expect, test } from "vitest";
import { awaitsRuleOf, isFirstContact, isInheritable } from "./local-apps-transfer.ts";

test.each([
  ["new routers", false, false, false, true],
  ["new routers at which an operator has already added a pattern", false, false, true, true],
  ["routers to which 0.7.0 gave no rule", false, true, false, true],
  ["routers that an operator has told under 0.7.0", false, true, true, false],
  ["routers that have taken it, and whose index was rebuilt since", true, false, true, false],
])("whether %s await the first region's rule", (_, isTransferred, isInIndex, hasRecord, isAwaited) => {
  expect(awaitsRuleOf({ isTransferred, isInIndex }, hasRecord)).toBe(isAwaited);
});

test("a region takes an empty rule only if the router vouches for it, and no rule that it calls unfinished", () => {
  expect(isInheritable({ patterns: [], inheritable: true })).toBe(true);
  expect(isInheritable({ patterns: ["db"], inheritable: false })).toBe(false);
  expect([isInheritable({ patterns: [] }), isInheritable({ patterns: ["db"] })]).toEqual([false, true]);
});

test("a region is new unless the routers have a heartbeat from its present data", () => {
  expect([undefined, 5000, 90_000].map((ageMs) => isFirstContact(ageMs, 60_000))).toEqual([true, false, true]);
});
