/** Which copy of a list is newer, and for how long a link refuses an older one. */
import { expect, test } from "vitest";
import type { AgentStatus } from "../wire/messages.ts";
import { HighWaterMark } from "./standing.ts";

/** An agent's response at a second, and whether its data may then replace what has been served. */
type Response = [second: number, api: string, status: Partial<AgentStatus>, isAccepted: boolean];

const OLD = { stale_ms: 3_600_000 };

// Before each case, agent `a` has responded at second 0, with current data of generation 2.
// oxfmt-ignore
test.each<[string, ...Response[]]>([
  ["a current agent is accepted", [1, "b", {}, true]],
  ["a setback of five seconds is tolerated", [1, "b", { stale_ms: 6000 }, true]],
  ["a greater setback is refused", [1, "b", { stale_ms: 6001 }, false]],
  ["tolerated setbacks do not add up", [0, "b", { stale_ms: 4000 }, true], [0, "c", { stale_ms: 8000 }, false]],
  ["an agent loses nothing when its lag grows", [1, "a", OLD, true]],
  ["a starting agent's lag is unknown", [1, "b", { ...OLD, behind: true }, true]],
  ["an isolated agent does not raise the mark", [60, "b", { unreached: 1 }, true], [60, "c", { stale_ms: 60_000 }, true]],
  ["a later generation wins however stale it is", [1, "b", { ...OLD, generation: 3 }, true], [2, "a", {}, false]],
  ["a settling worker of 0.7.0 waits", [1, "a", { generation: 3, settling: true }, false], [2, "a", { generation: 3 }, true]],
  ["an earlier generation loses however current it is", [1, "b", { generation: 1 }, false]],
  ["an earlier generation loses even at the same agent", [1, "a", { generation: 1, behind: true }, false]],
  ["a router keeps the generation", [1, "r", { generation: 0 }, true], [2, "b", { generation: 1 }, false]],
  ["the mark falls 30 seconds after its first refusal", [100, "b", OLD, false], [129, "b", OLD, false], [130, "b", OLD, true], [131, "c", OLD, true]],
  ["newer data renews the mark", [1, "b", OLD, false], [20, "a", {}, true], [40, "b", OLD, false]],
  ["a lost generation is given up", [1, "b", { generation: 1 }, false], [31, "b", { generation: 1 }, true]],
  ["a generation that responds is not lost", [1, "b", { generation: 1 }, false], [2, "c", OLD, false], [40, "b", { generation: 1 }, false]],
])("%s", (_, ...responses) => {
  const mark = new HighWaterMark();
  const accept = ([second, api, status]: Response): boolean =>
    mark.accept(mark.standingOf(api, { generation: 2, lag_ms: 0, ...status }, second * 1000), second * 1000);
  accept([0, "a", {}, true]);
  expect(responses.map(accept)).toEqual(responses.map((it) => it[3]));
});

test("a list raises the mark, and one of an earlier generation is refused", () => {
  const mark = new HighWaterMark();
  expect([1, 2, 1, 2].map((generation) => mark.acceptList(generation))).toEqual([true, true, false, true]);
});
