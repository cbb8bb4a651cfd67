/** Which of two states of a row wins, and which conflict is reported, case by case. */
import { type OriginId, originId } from "@patina/base";
import { describe, expect, test } from "vitest";
import { resolve, type RowState, type Self } from "./resolve.ts";

const [A, B] = ["a".repeat(32), "b".repeat(32)];
const self: Self = { node: A, worker: "a" };
const originOf = (node: string): OriginId => originId(node, "0".repeat(16));

/** A state of `epoch`, written at `hlc` by worker `writer` for the owner of the same name. */
function state(epoch: number, hlc: bigint, writer: "a" | "b", more: Partial<RowState> = {}): RowState {
  const stamp = { epoch, hlc, origin: originOf(writer === "a" ? A : B), version: Number(hlc) };
  return { stamp, owner: writer, cut: undefined, isDeleted: false, ...more };
}

/** What a new owner replaced: the state written at `hlc` by `writer`. */
function cutAt(hlc: bigint, writer: "a" | "b"): Pick<RowState, "cut"> {
  return { cut: { hlc, origin: originOf(writer === "a" ? A : B), version: Number(hlc) } };
}

function outcome(local: RowState | undefined, incoming: RowState): string {
  const { incomingWins, conflict } = resolve(local, incoming, self);
  const found = [conflict?.isFenced === true ? "fenced" : "", conflict?.isContested === true ? "doubtful" : ""];
  return [incomingWins ? "incoming" : "local", ...found].filter((it) => it !== "").join(" ");
}

describe("the winner", () => {
  test.each<[string, RowState | undefined, RowState, string]>([
    ["a row that is new here", undefined, state(0, 1n, "b"), "incoming"],
    ["a later state", state(0, 1n, "b"), state(0, 2n, "b"), "incoming"],
    ["an earlier state", state(0, 2n, "b"), state(0, 1n, "b"), "local"],
    ["the same state again", state(0, 1n, "b"), state(0, 1n, "b"), "local"],
    ["an earlier state of a later epoch", state(0, 9n, "b"), state(1, 1n, "b", cutAt(9n, "b")), "incoming"],
  ])("for %s is as the stamps say", (_what, local, incoming, expected) => {
    expect(outcome(local, incoming)).toBe(expected);
  });

  test("is the same on both sides", () => {
    const states = [state(0, 1n, "a"), state(0, 1n, "b"), state(1, 0n, "b"), state(0, 2n, "b", { isDeleted: true })];
    for (const one of states) {
      for (const other of states) {
        if (one === other) continue;
        expect(resolve(one, other, self).incomingWins).toBe(!resolve(other, one, self).incomingWins);
      }
    }
  });
});

describe("a lost write", () => {
  test.each<[string, RowState, RowState, string]>([
    ["after the cut is fenced", state(0, 5n, "a"), state(1, 6n, "b", cutAt(4n, "a")), "incoming fenced"],
    ["up to the cut is not fenced", state(0, 4n, "a"), state(1, 6n, "b", cutAt(4n, "a")), "incoming"],
    ["of another member after the cut is fenced", state(1, 6n, "a", cutAt(4n, "b")), state(0, 5n, "b"), "local fenced"],
    [
      "two epochs back is fenced if it is our own",
      state(0, 5n, "a"),
      state(2, 6n, "b", cutAt(4n, "b")),
      "incoming fenced",
    ],
    ["of another member two epochs back is not", state(2, 6n, "a", cutAt(4n, "a")), state(0, 5n, "b"), "local"],
    [
      "that a second owner had replaced is fenced",
      state(0, 3n, "a"),
      state(1, 6n, "b", cutAt(4n, "b")),
      "incoming fenced",
    ],
    ["of an epoch that a caller set is not fenced", state(0, 5n, "a"), state(1, 6n, "b"), "incoming"],
    [
      "to a node that uses our worker's name is fenced",
      state(0, 5n, "a"),
      state(0, 6n, "b", { owner: "a" }),
      "incoming fenced",
    ],
  ])("%s", (_what, local, incoming, expected) => {
    expect(outcome(local, incoming)).toBe(expected);
  });
});

describe("a row with two owners in one epoch", () => {
  test("is doubtful, and our lost write is fenced", () => {
    expect(outcome(state(1, 1n, "a"), state(1, 2n, "b"))).toBe("incoming fenced doubtful");
    expect(outcome(state(1, 2n, "a"), state(1, 1n, "b"))).toBe("local doubtful");
  });

  test("is not doubtful once one of them has deleted it", () => {
    expect(outcome(state(1, 2n, "a", { isDeleted: true }), state(1, 1n, "b"))).toBe("local");
  });
});
