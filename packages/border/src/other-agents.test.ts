/** What an agent concludes from a heartbeat that names agents which it does not know. */
import { expect, test } from "vitest";
import { OtherAgents } from "./other-agents.js";

const ALONE = { apis: new Set(["self"]), hasPast: false };
const OTHERS = { apis: ["other", "self"], ageMs: 1000 };

test.each([
  ["it has met them", OTHERS, { ...ALONE, apis: new Set(OTHERS.apis) }],
  ["it has the region's data", OTHERS, { ...ALONE, hasPast: true }],
  ["they have long been silent", { ...OTHERS, ageMs: 300_000 }, ALONE],
  ["the router does not know the region", undefined, ALONE],
])("an empty agent waits for the agents that a router names, until %s, and never again", (_, region, known) => {
  const others = new OtherAgents(true);
  others.look(OTHERS, ALONE, 0);
  expect(others.isDoubted).toBe(true);
  others.look(region, known, 1);
  others.look(OTHERS, ALONE, 2);
  expect(others.isDoubted).toBe(false);
});

test("a missing publisher is a rival only while its heartbeats go on, and never stops an agent with data", () => {
  const others = new OtherAgents(false);
  others.look(OTHERS, ALONE, 0);
  others.look({ ...OTHERS, ageMs: 21_000 }, ALONE, 20_000);
  expect(others.rival(20_000)).toBeUndefined();
  others.look(OTHERS, ALONE, 30_000);
  others.look({ apis: ["self"], ageMs: 0 }, ALONE, 35_000);
  expect([others.rival(35_000), others.rival(100_000), others.isDoubted]).toEqual(["other", undefined, false]);
});

const DAY_MS = 86_400_000;
const OWN = { apis: ["self"], ageMs: 0 };

test("a region counts as undivided only while routers answer", () => {
  const others = new OtherAgents(false);
  expect(others.isUndivided(0)).toBe(false);
  others.noteAnswer(0);
  expect([others.isUndivided(DAY_MS - 1), others.isUndivided(DAY_MS)]).toEqual([true, false]);
});

test.each([
  ["it is a member again", 1, { ...ALONE, apis: new Set(OTHERS.apis) }],
  ["the answers of a day have not named it", DAY_MS / 5000, ALONE],
])("a rival divides the region until %s", (_, looks, known) => {
  const others = new OtherAgents(false);
  let nowMs = 0;
  const isUndividedAfter = (region: typeof OWN, here = ALONE, afterMs = 5000): boolean => {
    others.noteAnswer((nowMs += afterMs));
    others.look(region, here, nowMs);
    return others.isUndivided(nowMs);
  };
  expect([OTHERS, OTHERS, OTHERS].map((it) => isUndividedAfter(it))).toEqual([true, true, false]);
  expect(isUndividedAfter(OWN, ALONE, 7 * DAY_MS)).toBe(false);
  expect(Array.from({ length: looks }, () => isUndividedAfter(OWN, known)).at(-1)).toBe(true);
});
