/** Inputs during a pause wait in order, with limits on their time and number. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { PausableQueue } from "./pausable-queue.js";

let taken: number[] = [];
let inlet: PausableQueue<number>;
const newInlet = (take: (input: number) => void): PausableQueue<number> =>
  new PausableQueue(take, () => performance.now());
beforeEach(() => {
  vi.useFakeTimers();
  taken = [];
  inlet = newInlet((input) => void taken.push(input));
});
afterEach(() => void vi.useRealTimers());

const give = (from: number, to: number): void => {
  for (let input = from; input <= to; input++) inlet.give(input);
};

test("passes inputs at once, and paused inputs later in order", () => {
  give(1, 2);
  const goOn = inlet.hold();
  give(3, 5);
  expect(taken).toEqual([1, 2]);
  goOn();
  give(6, 6);
  vi.runAllTimers();
  expect(taken).toEqual([1, 2, 3, 4, 5, 6]);
});

test("passes paused inputs in slices, and new inputs after them", () => {
  inlet = newInlet((input) => {
    taken.push(input);
    vi.advanceTimersByTime(1); // Each input takes a millisecond.
  });
  const goOn = inlet.hold();
  give(1, 5);
  goOn();
  const atOnce = taken.length;
  expect(atOnce).toBeLessThan(5);
  give(6, 6);
  vi.runAllTimers();
  expect(taken).toEqual([1, 2, 3, 4, 5, 6]);
});

test("ends a pause that lasts too long or holds too many inputs, without ending a later pause", () => {
  const late = inlet.hold();
  give(1, 1);
  vi.advanceTimersByTime(1000);
  expect(taken).toEqual([1]);
  const goOn = inlet.hold();
  late();
  expect(inlet.isHeld).toBe(true);
  give(2, 10_001);
  expect(inlet.isHeld).toBe(false);
  goOn();
  vi.runAllTimers();
  expect(taken).toHaveLength(10_001);
});

test("passes everything at once when emptied, even during a pause", () => {
  inlet.hold();
  give(1, 3);
  inlet.empty();
  expect(taken).toEqual([1, 2, 3]);
});

test("a reservation outlasts a hold, and its input goes first", () => {
  const taken: string[] = [];
  const inlet = new PausableQueue<string>(
    (input) => taken.push(input),
    () => 0,
  );
  const resume = inlet.reserve(() => taken.push("full"));
  inlet.give("waiting");
  inlet.hold()();
  expect(taken).toEqual([]);
  resume("first");
  expect(taken).toEqual(["first", "waiting"]);
});
