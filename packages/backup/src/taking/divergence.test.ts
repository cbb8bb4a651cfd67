/** When checkpoints are taken while copies differ, and afterwards. */
import type { AgentEvent } from "@patina/replication";
import { beforeEach, expect, test } from "vitest";
import { Divergence } from "./divergence.ts";

let nowMs: number;
let divergence: Divergence;
const differs = (peer: string): AgentEvent => ({ kind: "divergence", peer, ours: "1", theirs: "2" });
const memberIs = (nodeId: string, state: "alive" | "dead"): AgentEvent => {
  return {
    kind: "member",
    member: { nodeId, state, address: "", boot: 1, incarnation: 0, meta: { api: "" } },
    previous: "alive",
  };
};

beforeEach(() => {
  nowMs = 1000;
  divergence = new Divergence(() => nowMs);
});

test("no checkpoint is taken until every live peer has the same rows again, and the next delta needs a newer base", () => {
  expect([divergence.allowsDeltaOnBaseFrom(0), divergence.throwIfDiverged()]).toEqual([true, undefined]);
  for (const event of [differs("a"), differs("b"), memberIs("a", "dead")]) divergence.onEvent(event);
  expect(() => divergence.throwIfDiverged()).toThrow("member b has the same versions but different rows");
  nowMs = 2000;
  divergence.onEvent({ kind: "agreed", peer: "b", isAgain: true });
  divergence.throwIfDiverged();
  expect([divergence.allowsDeltaOnBaseFrom(1999), divergence.allowsDeltaOnBaseFrom(2001)]).toEqual([false, true]);
});

test("members that leave and were equal change nothing", () => {
  for (const event of [memberIs("a", "dead"), memberIs("a", "alive")]) divergence.onEvent(event);
  expect(divergence.allowsDeltaOnBaseFrom(0)).toBe(true);
});
