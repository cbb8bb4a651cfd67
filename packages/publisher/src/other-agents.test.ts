/** What an agent concludes from a heartbeat that names agents which it does not know. */
import { expect, test } from "vitest";
import { OtherAgents } from "./other-agents.ts";

const ALONE = { apis: new Set(["self"]), hasPast: false };
const OTHERS = { apis: ["other", "self"], ageMs: 1000 };

test.each([
  ["it has met them", OTHERS, { ...ALONE, apis: new Set(OTHERS.apis) }],
  ["it has the region's data", OTHERS, { ...ALONE, hasPast: true }],
  ["they have long been silent", { ...OTHERS, ageMs: 300_000 }, ALONE],
  ["the router does not know the region", undefined, ALONE],
])("an empty agent waits for the agents that a router names, until %s, and never again", (_, region, known) => {
  const others = new OtherAgents(true);
  others.update(OTHERS, ALONE, 0);
  expect(others.mustJoin).toBe(true);
  others.update(region, known, 1);
  others.update(OTHERS, ALONE, 2);
  expect(others.mustJoin).toBe(false);
});

test("a missing publisher is a rival only while its heartbeats go on, and never stops an agent with data", () => {
  const others = new OtherAgents(false);
  others.update(OTHERS, ALONE, 0);
  others.update({ ...OTHERS, ageMs: 21_000 }, ALONE, 20_000);
  expect(others.rival).toBeUndefined();
  others.update(OTHERS, ALONE, 30_000);
  others.update({ apis: ["self"], ageMs: 0 }, ALONE, 35_000);
  expect([others.rival, others.mustJoin]).toEqual(["other", false]);
  others.update({ apis: ["self"], ageMs: 0 }, ALONE, 100_000);
  expect(others.rival).toBeUndefined();
});

test.each([
  ["self", "other"],
  ["other", "self"],
])("a rival that the router names counts at once, if %s has sent the last heartbeat", (last, rival) => {
  const others = new OtherAgents(false);
  others.update({ apis: [last], ageMs: 0, rival }, ALONE, 0);
  expect(others.rival).toBe("other");
  others.update({ apis: [last], ageMs: 0, rival }, { ...ALONE, apis: new Set(OTHERS.apis) }, 1);
  expect(others.rival).toBeUndefined();
});

const IN_TURN = { apis: ["self"], ageMs: 0, rival: "other" };

test("turns make no rival of a member that has gone within the last minute, however rarely this agent asks", () => {
  const others = new OtherAgents(false);
  others.update({ apis: ["other"], ageMs: 0 }, { ...ALONE, apis: new Set(OTHERS.apis) }, 0);
  others.recordContact("other", 600_000);
  others.recordContact("third", 601_000);
  others.update(IN_TURN, ALONE, 659_999);
  expect(others.rival).toBeUndefined();
  others.update(IN_TURN, ALONE, 660_000);
  expect(others.rival).toBe("other");
});

test("a member that has just gone is a rival all the same, if this agent sees its heartbeats go on", () => {
  const others = new OtherAgents(false);
  others.recordContact("other", 0);
  for (const atMs of [1000, 11_000]) others.update({ ...OTHERS, rival: "self" }, ALONE, atMs);
  expect(others.rival).toBe("other");
});

const OWN = { apis: ["self"], ageMs: 0, solePublisherMs: 60_000 };

test.each([
  ["its own side has long been the only publisher", OWN, true],
  ["a router of an earlier release names its own side", { ...OWN, solePublisherMs: undefined }, true],
  ["another agent has just published", { ...OWN, solePublisherMs: 59_999 }, false],
  ["only the other side publishes", { ...OWN, apis: ["other"] }, false],
  ["the router does not know the region", undefined, false],
])("whether a region is undivided if %s", (_, region, wanted) => {
  const others = new OtherAgents(false);
  expect(others.isUndivided(0)).toBe(false);
  others.update(OWN, ALONE, 0);
  others.update(region, ALONE, 1);
  expect([others.isUndivided(10_000), others.isUndivided(10_001)]).toEqual([wanted, false]);
});
