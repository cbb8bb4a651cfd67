/** A rollback's turns end, and keep the other agents serving, whenever the command, an agent or its store fails. */
import { expect, test } from "vitest";
import { explore } from "../search.ts";
import { exploredTurns } from "./explored-turns.ts";

test.each([
  { agents: 1, faults: 1, keepLeased: true },
  { agents: 2, faults: 1, keepLeased: true },
  { agents: 3, faults: 1, keepLeased: true },
  { agents: 3, faults: 1, keepLeased: false },
  { agents: 13, faults: 0, keepLeased: true },
])("every history of $agents agents with up to $faults faults (keeping leased rows: $keepLeased)", (scope) => {
  const { isWhole, findings, reached } = explore(exploredTurns(scope), { isOver: () => false });
  expect({ isWhole, findings }).toEqual({ isWhole: true, findings: [] });
  const hasTroubledPeer = scope.agents > 1 && scope.faults > 0;
  for (const event of ["lost", "left-behind", "hearsay"]) expect(reached.has(event), event).toBe(hasTroubledPeer);
  expect(reached.has("resumed")).toBe(scope.faults > 0);
  expect(reached.has("resumed-early")).toBe(hasTroubledPeer && scope.keepLeased);
  expect(reached.has("settled")).toBe(true);
});
