/** A rollback ends, and keeps every agent serving, whenever the command, an agent, its disk or its store fails. */
import { NEXT_STAGES } from "@patina/replication";
import { expect, test } from "vitest";
import { explore } from "../search.ts";
import { exploredSwitch } from "./explored-switch.ts";

test.each([
  { agents: 1, faults: 1, isAtOnce: false, mayOverlap: false },
  { agents: 2, faults: 1, isAtOnce: true, mayOverlap: false },
  { agents: 3, faults: 1, isAtOnce: false, mayOverlap: false },
])("every history of $agents agents with one fault (at once: $isAtOnce)", (scope) => {
  const { isWhole, findings, reached } = explore(exploredSwitch(scope), { isOver: () => false });
  expect({ isWhole, findings }).toEqual({ isWhole: true, findings: [] });
  const stages = Object.keys(NEXT_STAGES).filter((it) => scope.agents > 1 || (it !== "asking" && it !== "settling"));
  expect([...stages, "withdrawn", "resumed"].filter((it) => !reached.has(it))).toEqual([]);
  expect(reached.has("left-behind")).toBe(scope.agents > 1);
});
