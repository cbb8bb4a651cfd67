/** Which member states count as up for each purpose, and who coordinates. */
import { expect, test } from "vitest";
import { coordinatorOf, isUpFor } from "./liveness.ts";

const STATES = ["alive", "suspect", "dead", "left"] as const;

test("a suspected member gets no work and can be evicted, but counts as present", () => {
  const purposes = ["work", "presence", "eviction", "completeness"] as const;
  const upFor = (state: string | undefined): string[] => purposes.filter((purpose) => isUpFor(purpose, state));
  expect([...STATES, undefined].map(upFor)).toEqual([purposes, ["presence"], [], ["completeness"], []]);
});

test.each(STATES)("members agree on the coordinator while the lowest id is %s", (state) => {
  const members = ["c", "a", "b"].map((nodeId) => ({ nodeId, state: nodeId === "a" ? state : "alive" }));
  for (const self of ["b", "c"]) {
    const others = members.filter(({ nodeId }) => nodeId !== self);
    expect(coordinatorOf(self, others)).toBe(state === "alive" ? "a" : "b");
  }
});
