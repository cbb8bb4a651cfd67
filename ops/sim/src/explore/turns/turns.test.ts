/** A rollback's turns end, and keep the other agents serving, whenever the command or an agent fails. */
import { expect, test } from "vitest";
import { explore } from "../search.js";
import { exploredTurns } from "./explored-turns.js";

test.each([
  { agents: 1, faults: 1 },
  { agents: 2, faults: 2 },
  { agents: 3, faults: 1 },
  { agents: 4, faults: 1 },
  { agents: 5, faults: 1 },
  { agents: 13, faults: 0 },
])("every history of $agents agents with up to $faults faults", ({ agents, faults }) => {
  const { isWhole, findings, reached } = explore(exploredTurns(agents, faults), { isOver: () => false });
  expect({ isWhole, findings }).toEqual({ isWhole: true, findings: [] });
  expect(reached.has("settled")).toBe(true);
  expect(reached.has("skipped")).toBe(agents > 1 && faults > 0);
});
