/** When an agent gives up the checkpoint that it started from. */
import type { AgentEvent } from "@patina/agent";
import { expect, test } from "vitest";
import { BadStart } from "./bad-start.js";

const differs = (peer: string): AgentEvent => ({ kind: "divergence", peer, ours: "1", theirs: "2" });
const agrees = (peer: string): AgentEvent => ({ kind: "agreed", peer, isAgain: false });

test.each<[string, boolean, number, AgentEvent[], boolean]>([
  ["two peers differ", true, 4, [differs("a"), differs("a"), differs("b")], true],
  ["the only peer differs", true, 1, [differs("a")], true],
  ["one of several differs", true, 4, [differs("a"), differs("a")], false],
  ["a peer has the same rows", true, 4, [differs("a"), agrees("b"), differs("c")], false],
  ["it did not start from a checkpoint", false, 4, [differs("a"), differs("b")], false],
])("%s", (_what, isFromCheckpoint, others, events, isBad) => {
  const start = new BadStart(isFromCheckpoint);
  const members = Array.from({ length: others }, () => ({ state: "alive" }) as const);
  expect(events.map((event) => start.isProvedBy(event, members)).includes(true)).toBe(isBad);
});
