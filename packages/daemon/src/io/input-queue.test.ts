/** Steps run in order, give way to answers, and wait for work that has the database alone. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { InputQueue, untilDoneOrQueueFull } from "./input-queue.ts";

/** Only steps and `pass` move the clock. */
function start(stepMs = 0) {
  let nowMs = 0;
  const [inlet, taken] = [new InputQueue(() => nowMs), [] as (number | string)[]];
  const give = (from: number, to: number, bytes = 0): void => {
    for (let n = from; n <= to; n++) inlet.enqueue(() => void ((nowMs += stepMs), taken.push(n)), bytes);
  };
  /** Work that ends when the test says so, or when too many steps wait. */
  const hold = (name: string) => {
    let end = (): void => undefined;
    const ended = new Promise<void>((resolve) => (end = resolve));
    const done = inlet.runExclusively(async (full) =>
      untilDoneOrQueueFull(ended, full).then(() => void taken.push(name)),
    );
    return { end, done };
  };
  const pass = (ms: number): void => void (nowMs += ms);
  return { inlet, taken, give, hold, pass };
}

test("short steps run at once", () => {
  const { taken, give } = start(0.1);
  give(1, 3);
  expect(taken).toEqual([1, 2, 3]);
});

test("after a slice the other events go first, and the order of steps stays", async () => {
  const { taken, give } = start(0.5);
  void setImmediate().then(() => taken.push("answer"));
  give(1, 5);
  await expect.poll(() => taken).toEqual([1, 2, "answer", 3, 4, 5]);
});

test.each([
  [21, 20],
  [5000, 100],
])("after other events have taken %i ms, the waiting steps run for %i ms", async (turnMs, sliceMs) => {
  const { taken, give, pass } = start(1);
  void setImmediate().then(() => pass(turnMs));
  give(1, 200);
  await setImmediate();
  expect(taken).toHaveLength(1 + sliceMs);
});

test("time that the waiting steps did not need is not kept for later steps", async () => {
  const { taken, give, pass } = start(1);
  void setImmediate().then(() => pass(50));
  give(1, 2);
  await setImmediate();
  give(3, 10);
  expect(taken).toEqual([1, 2, 3]);
});

test("steps wait for work that is alone, and two such works take turns", async () => {
  const { inlet, taken, give, hold } = start();
  give(1, 1);
  const first = hold("first");
  give(2, 2);
  const second = hold("second");
  give(3, 3);
  second.end();
  await setImmediate();
  expect([taken, inlet.hasExclusiveWork]).toEqual([[1], true]);
  first.end();
  await second.done;
  expect([taken, inlet.hasExclusiveWork]).toEqual([[1, "first", 2, "second", 3], false]);
});

test("a hold counts while it still waits for its turn, since later steps will wait for it", () => {
  const { inlet, give, hold } = start(5);
  give(1, 1);
  hold("next");
  expect(inlet.hasExclusiveWork).toBe(true);
});

test("work that fails frees the database", async () => {
  const { inlet, taken, give } = start();
  const failed = inlet.runExclusively(async () => Promise.reject(new Error("failed")));
  give(1, 1);
  await expect(failed).rejects.toThrow("failed");
  expect(taken).toEqual([1]);
});

test.each([
  [10_000, 0],
  [16, 4 << 20],
])("%i waiting steps of %i bytes end a hold, and none is lost", async (steps, bytes) => {
  const { inlet, taken, give, hold } = start();
  const { done } = hold("ended");
  give(2, steps, bytes);
  await setImmediate();
  expect(inlet.hasExclusiveWork).toBe(true);
  give(1, 1, bytes);
  await done;
  expect(taken).toHaveLength(steps + 1);
});

test("a full queue does not give way, so it cannot grow", () => {
  const { taken, give } = start(5);
  give(1, 100, 4 << 20);
  expect(taken).toHaveLength(85);
});

test("a hold ends a congestion, because a paused stream would miss its pings", async () => {
  const { inlet, taken, give, hold } = start(5);
  give(1, 1);
  hold("never");
  give(2, 300);
  expect(inlet.isCongested).toBe(true);
  await new Promise<void>((resolve) => inlet.onceUncongested(resolve));
  expect(taken).toEqual([1]);
});

test("a stop runs everything at once, even during a hold", () => {
  const { inlet, taken, give, hold } = start(5);
  hold("never");
  give(1, 3);
  inlet.drain();
  give(4, 4);
  expect(taken).toEqual([1, 2, 3, 4]);
});
