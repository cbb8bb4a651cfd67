/** A running worker wins over any guess about it, and users' orders win over both. */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { playRemovals } from "./removals.ts";

test.each([
  ["a lone host and the region drop each other's rows", "alone 2 · guess 2 0 · guess 2 1 · guess 0 2"],
  ["the owner has written behind the cut", "alone 2 · run 2 a · finish 2 b · run 2 c · quiet · guess 0 2"],
  ["the region has forgotten the drop", "alone 2 · days · guess 0 2 · quiet · quiet · forgot 0"],
  ["the owner crashes before it has written its rows again", "guess 0 2 · settle · crash 2"],
  ["a claim crosses the rescue", "alone 1 · seize 1 2 a · guess 0 2 · talk 0 2 · rescue 2"],
  ["a claimed row is dropped", "seize 1 2 a · settle · alone 1 · days · guess 0 1 · quiet"],
  ["a drop has the same time as the owner's write", "seize 0 1 b · guess 2 1 · run 1 a"],
  ["the former owner hears of a claim only by its drop", "run 0 c · days · alone 0 · seize 2 0 c · quiet · guess 1 2"],
  ["the owner deletes a rescued row", "guess 0 2 · settle · finish 2 a · settle · quiet"],
  [
    "the owner returns with a disk from before its own deletion",
    "copy 2 · finish 2 a · settle · alone 2 · days · guess 0 2 · quiet · quiet · back 2",
  ],
])("%s", (_, steps) => {
  expect(playRemovals(steps).problems).toEqual([]);
});

test("random histories", { timeout: 600_000 }, () => {
  for (let seed = 1; seed <= sized(10, 250); seed++) {
    const { history, problems } = playRemovals(seed);
    expect(problems, `seed ${seed}: ${history}`).toEqual([]);
  }
});
