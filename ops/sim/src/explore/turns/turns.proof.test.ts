/** Searches the turns of a rollback with more agents and more faults than the quick tier can. */
import { expect, test } from "vitest";
import { explore } from "../search.ts";
import { exploredTurns } from "./explored-turns.ts";

test.each([
  { agents: 2, faults: 2, keepLeased: true },
  { agents: 4, faults: 1, keepLeased: true },
  { agents: 5, faults: 1, keepLeased: true },
])("every history of $agents agents with up to $faults faults", { timeout: 1_800_000 }, (scope) => {
  const { isWhole, findings, states } = explore(exploredTurns(scope), { isOver: () => false });
  console.log(`${scope.agents} agents: ${states} states`);
  expect({ isWhole, findings }).toEqual({ isWhole: true, findings: [] });
});
