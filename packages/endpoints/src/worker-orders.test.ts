/** What follows from drains and removals. */
import { expect, test } from "vitest";
import { type AwayWorker, orderedBar, overdueWorkers, replacedNodes } from "./worker-orders.js";

const order = (detail = "") => ({ detail, atMs: 0 });

test("a removal holds for the hosts that had the name, and not for a new one", () => {
  const removal = order("a,b");
  expect([[], ["a"], ["a", "b"], ["a", "c"]].map((nodes) => orderedBar({ removal }, nodes))).toEqual([
    "removed",
    "removed",
    "removed",
    undefined,
  ]);
  expect(orderedBar({ removal, drain: order() }, ["c"])).toBe("drained");
});

test.each<[string, Partial<AwayWorker> & { isRecorded?: boolean }, boolean]>([
  ["has stayed away", {}, true],
  ["has shut down", { ordered: "shut-down" }, true],
  ["may still return", { awayMs: 599_000 }, false],
  ["may have returned while this agent was down", { missedMs: 1000 }, false],
  ["may be the other side of an even split", { isRecorded: false }, false],
  ["is drained for a repair", { ordered: "drained" }, false],
  ["is removed already", { ordered: "removed" }, false],
])("whether a worker that %s is overdue", (_, { isRecorded = true, ...more }, isOverdue) => {
  const down = new Map([["w", { state: "dead", bar: undefined, isRecorded } as const]]);
  const away = { awayMs: 600_000, missedMs: 600_000, ordered: undefined, ...more };
  expect(overdueWorkers(down, 600_000, () => away)).toEqual(isOverdue ? ["w"] : []);
});

test("a removed node speaks for its name until a new host takes it", () => {
  const replaced = (workers: Record<string, string>): string[] => [
    ...replacedNodes(new Map(Object.entries(workers)), (worker) => (worker === "w" ? { removal: order("a") } : {})),
  ];
  expect([replaced({ a: "w", b: "v" }), replaced({ a: "w", b: "w" }), replaced({ a: "v", b: "w" })]).toEqual([
    [],
    ["a"],
    [],
  ]);
});

test("the former name of a renamed worker is never overdue", () => {
  const down = new Map([["w", { state: "dead", bar: "renamed", isRecorded: true } as const]]);
  expect(overdueWorkers(down, 600_000, () => ({ awayMs: 600_000, missedMs: 600_000, ordered: undefined }))).toEqual([]);
});
