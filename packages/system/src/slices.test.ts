/** Work in slices, by a clock that only the steps move. */
import { expect, test } from "vitest";
import { inSlices } from "./slices.js";

/** Returns how many steps ran in each turn of the event loop. */
async function stepsByTurn(stepMs: number, steps: number): Promise<number[]> {
  const turns: number[] = [];
  let [nowMs, left, inTurn] = [0, steps, 0];
  const endTurn = (): void => {
    turns.push(inTurn);
    inTurn = 0;
  };
  const step = (): boolean => {
    if (inTurn++ === 0) process.nextTick(endTurn);
    nowMs += stepMs;
    return --left > 0;
  };
  await inSlices(step, { workMs: 12, sliceMs: 4, pauseMs: 1 }, () => nowMs);
  await new Promise((resolve) => setImmediate(resolve));
  return turns;
}

test("other work runs after each slice, and the work ends with its time or with its last step", async () => {
  expect(await stepsByTurn(1, 100)).toEqual([4, 4, 4]);
  expect(await stepsByTurn(1, 6)).toEqual([4, 2]);
});

test("a step that is longer than a slice counts with its whole time", async () => {
  expect(await stepsByTurn(7, 100)).toEqual([1, 1]);
});
