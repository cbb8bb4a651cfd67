/** What follows from drains and removals. */
import { expect, test } from "vitest";
import { administrativeExclusion, replacedNodes } from "./worker-orders.ts";

const order = <T>(detail: T) => ({ detail, atMs: 0 });

test("a removal holds for the hosts that had the name, and not for a new one", () => {
  const removal = order(["a", "b"]);
  expect([[], ["a"], ["a", "b"], ["a", "c"]].map((nodes) => administrativeExclusion({ removal }, nodes))).toEqual([
    "removed",
    "removed",
    "removed",
    undefined,
  ]);
  expect(administrativeExclusion({ removal, drain: order(undefined) }, ["c"])).toBe("drained");
});

test("a removed node speaks for its name until a new host takes it", () => {
  const replaced = (workers: Record<string, string>): string[] => [
    ...replacedNodes(new Map(Object.entries(workers)), (worker) => (worker === "w" ? { removal: order(["a"]) } : {})),
  ];
  expect([replaced({ a: "w", b: "v" }), replaced({ a: "w", b: "w" }), replaced({ a: "v", b: "w" })]).toEqual([
    [],
    ["a"],
    [],
  ]);
});
