/** The note on an outdated region blames the right host. */
import { expect, test } from "vitest";
import { toPlacedRegion } from "./own-state.ts";

test.each<[{ late_workers?: string[] }, number, string]>([
  [{}, 0, "this agent has not caught up with its region"],
  [{ late_workers: ["iad-3"] }, 0, "the latest changes of iad-3 may not have arrived"],
  [{ late_workers: ["a", "b", "c", "d"] }, 0, "the latest changes of 4 workers may not have arrived"],
  [{ late_workers: ["iad-3"] }, 1, "this agent may lack changes of its region"],
])("with %j and a replica that is stale for %i ms, %s", (late, staleMs, note) => {
  const placed = toPlacedRegion(
    "iad",
    { generation: 1, class: "serving", machines: [], age_ms: 4000, ...late },
    staleMs,
  );
  expect(placed).toMatchObject({ grade: "stale", ageMs: 4000, note });
});
