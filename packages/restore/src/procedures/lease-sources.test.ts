/** Whose leased rows a restore into generation 4 keeps, depending on the restore that began generation 3. */
import { expect, test } from "vitest";
import { type LeaseHolder, leaseSources, type PreviousRestore } from "./lease-sources.ts";

const at = (node: string, generation: number, isSwitching = false): LeaseHolder => ({ node, generation, isSwitching });
const REVERTING = { parent: 2, running: ["a", "b", "c"] };
const KEEPING = { ...REVERTING, keepLeased: true };

function decide(previous: PreviousRestore | undefined, ...agents: LeaseHolder[]) {
  const { kept, unreverted, outdated, keepLeasedFrom: from } = leaseSources(agents, 3, previous);
  const nodes = (some: readonly LeaseHolder[]): string => some.map(({ node }) => node).join("");
  return { kept: nodes(kept), unreverted: nodes(unreverted), outdated: nodes(outdated), from };
}

test.each([KEEPING, REVERTING, undefined])("once all agents have switched, the record needs no exception", (it) => {
  expect(decide(it, at("a", 3), at("b", 3), at("c", 3))).toEqual({
    kept: "abc",
    unreverted: "",
    outdated: "",
    from: {},
  });
});

test("rows that the previous restore keeps stay kept, whether their agent waits or restarts", () => {
  const from = { b: 2, c: 2 };
  expect(decide(KEEPING, at("a", 3), at("c", 2, true))).toEqual({ kept: "ca", unreverted: "", outdated: "", from });
});

test("rows that the previous restore reverts are kept only at an agent that is about to switch", () => {
  const decision = decide(REVERTING, at("a", 3), at("b", 2), at("c", 2, true));
  expect(decision).toEqual({ kept: "ca", unreverted: "c", outdated: "b", from: { c: 2 } });
  expect(decide(REVERTING, at("a", 3)).from).toEqual({});
});

test("an agent that was down during the previous restore, or missed the one before it, is outdated", () => {
  expect(decide(REVERTING, at("a", 3), at("d", 2, true))).toMatchObject({ outdated: "d", from: {} });
  expect(decide(KEEPING, at("a", 3), at("b", 1))).toMatchObject({ outdated: "b", from: { b: 2 } });
});

test("a third restore inherits the exceptions of the second", () => {
  const second = { ...KEEPING, running: ["a", "c"], keepLeasedFrom: { b: 1, c: 1 } };
  expect(decide(second, at("a", 3), at("c", 1, true))).toMatchObject({ unreverted: "", from: { b: 1, c: 1 } });
  expect(decide({ ...second, keepLeased: false }, at("a", 3)).from).toEqual({});
});

test("without the previous record, only the newest generation counts", () => {
  expect(decide(undefined, at("a", 2), at("b", 1, true))).toMatchObject({ kept: "a", unreverted: "", outdated: "b" });
});
