/** Which changes an undo of the last disruption has to cover. */
import { expect, test } from "vitest";
import { lastDisruption } from "./endpoint-changes.ts";
import type { HistoryChange, MachineState } from "./history.ts";

/** Each write is `SECOND ID [STATE [HOST]]`, the oldest first. Without a state, it deletes the machine. */
function historyOf(writes: string): HistoryChange[] {
  const present = new Map<string, MachineState | null>();
  const changes = writes.split("; ").map((text) => {
    const [second, id = "", state, address = "old"] = text.split(" ");
    const [from, to] = [present.get(id) ?? null, state === undefined ? null : { state, worker: "w", address }];
    present.set(id, to);
    return { at: new Date(Number(second) * 1000).toISOString(), region: "iad", id, change: "", from, to };
  });
  return changes.reverse();
}

test.each([
  ["5 a; 6 b", [6, 5]],
  ["5 a stopped; 6 c created; 7 b stopped; 8 a", [7, 5]],
  ["5 a; 500 b", [500]],
  ["5 a started new; 6 b started new; 7 a started wrong; 8 b started wrong", [8, 7]],
  ["5 a; 6 b; 7 c started", []],
])("after %s, it has the changes at %j", (writes, seconds) => {
  const run = lastDisruption(historyOf(`1 a started; 2 b started; ${writes}`), "started");
  expect(run.map(({ at }) => Date.parse(at) / 1000)).toEqual(seconds);
});
