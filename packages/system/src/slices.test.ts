/** Work in slices, by a clock that only the steps move. */
import { expect, test } from "vitest";
import { inSlices, Slices } from "./slices.ts";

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
  await inSlices(step, { workMs: 3, pauseMs: 1 }, () => nowMs);
  await new Promise((resolve) => setImmediate(resolve));
  return turns;
}

test("other work runs after each slice, and the work ends with its time or with its last step", async () => {
  expect(await stepsByTurn(0.25, 100)).toEqual([4, 4, 4]);
  expect(await stepsByTurn(0.25, 6)).toEqual([4, 2]);
});

test("a step that is longer than a slice counts with its whole time", async () => {
  expect(await stepsByTurn(1.75, 100)).toEqual([1, 1]);
});

/** After a step of 30 ms, so many turns of the event loop each have 2 ms of other work. Returns how many of them go first. */
async function turnsGivenWay(busyTurns: number): Promise<number> {
  let [nowMs, done] = [0, 0];
  const slices = new Slices(() => nowMs);
  const other = (): void => {
    nowMs += 2;
    if (++done < busyTurns) setImmediate(other);
  };
  setImmediate(other);
  nowMs += 30;
  await slices.yieldToRequests();
  return done;
}

test("a long step gives way until nothing waits, but no longer than it took itself", async () => {
  expect(await turnsGivenWay(1)).toBe(1);
  expect(await turnsGivenWay(10)).toBe(10);
  expect(await turnsGivenWay(1000)).toBe(15);
});
