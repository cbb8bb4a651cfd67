/** A failing run is reduced by leaving faults out, so the other faults must stay as they were. */
import { expect, test } from "vitest";
import { chosen } from "../runner/plan.ts";
import { KINDS, planFaults } from "./plan.ts";

const AGENTS = 5;
const HOUR_MS = 3_600_000;

test("the same seed draws the same faults, and another seed draws others", () => {
  expect(planFaults(7, AGENTS, HOUR_MS)).toEqual(planFaults(7, AGENTS, HOUR_MS));
  expect(planFaults(8, AGENTS, HOUR_MS)).not.toEqual(planFaults(7, AGENTS, HOUR_MS));
});

test("an hour has every kind of fault, and none lasts longer than the run", () => {
  const faults = planFaults(1, AGENTS, HOUR_MS);
  expect(new Set(faults.map(({ kind }) => kind))).toEqual(new Set(KINDS));
  expect(faults.filter(({ afterMs, lastsMs }) => afterMs + lastsMs > HOUR_MS)).toEqual([]);
});

test("faults are chosen by kind and by number, and keep their time and agents", () => {
  const faults = planFaults(1, AGENTS, HOUR_MS);
  const [first, second] = faults;
  expect(chosen(faults, { only: ["1", "2"] })).toEqual([first, second]);
  expect(chosen(faults, { only: ["kill"] })).toEqual(faults.filter(({ kind }) => kind === "kill"));
  expect(chosen(faults, { without: ["kill", "1"] })).toEqual(
    faults.filter(({ kind, number }) => kind !== "kill" && number !== 1),
  );
});
