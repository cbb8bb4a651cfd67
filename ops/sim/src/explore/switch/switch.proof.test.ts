/** Searches a rollback with more agents, more faults and a second restore, which take too long for the quick tier. */
import { expect, test } from "vitest";
import { explore } from "../search.ts";
import { exploredSwitch } from "./explored-switch.ts";

test.each([
  { agents: 2, faults: 1, isAtOnce: true, mayOverlap: true },
  { agents: 3, faults: 1, isAtOnce: false, mayOverlap: true },
  { agents: 2, faults: 2, isAtOnce: true, mayOverlap: false },
  { agents: 5, faults: 1, isAtOnce: false, mayOverlap: false },
])(
  "every history of $agents agents with up to $faults faults (two restores: $mayOverlap)",
  { timeout: 1_800_000 },
  (scope) => {
    const { isWhole, findings, states, reached } = explore(exploredSwitch(scope), { isOver: () => false });
    console.log(`${scope.agents} agents: ${states} states`);
    expect({ isWhole, findings }).toEqual({ isWhole: true, findings: [] });
    expect(reached.has("generation-3")).toBe(scope.mayOverlap);
  },
);
