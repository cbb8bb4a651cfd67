/** The order in which callers get processes. */
import { expect, test } from "vitest";
import { Turns } from "./turns.ts";

/** The first letter of a name is its caller. */
function asking(turns: Turns, names: readonly string[]): { begun: string[]; end: (name: string) => void } {
  const begun: string[] = [];
  const ends = new Map(names.map((name) => [name, turns.enqueue(name.charAt(0), () => begun.push(name))]));
  return { begun, end: (name) => ends.get(name)?.() };
}

test("the spare process is for a caller that has none", () => {
  const { begun, end } = asking(new Turns({ workers: 2, spareWorkers: 1, queriesQueuedMax: 9 }), [
    "a1",
    "a2",
    "a3",
    "b1",
    "c1",
  ]);
  expect(begun).toEqual(["a1", "a2", "b1"]);
  end("a1");
  expect(begun).toEqual(["a1", "a2", "b1", "c1"]);
});

test("callers take turns, and work that has left the queue never begins", () => {
  const { begun, end } = asking(new Turns({ workers: 1, spareWorkers: 0, queriesQueuedMax: 9 }), [
    "a1",
    "a2",
    "a3",
    "b1",
    "b2",
  ]);
  for (const name of ["a2", "a1", "b1", "a3"]) end(name);
  expect(begun).toEqual(["a1", "b1", "a3", "b2"]);
});

test("one caller's full queue leaves room for another", () => {
  const turns = new Turns({ workers: 1, spareWorkers: 0, queriesQueuedMax: 1 });
  asking(turns, ["a1", "a2"]);
  expect(() => asking(turns, ["a3"])).toThrow("already waiting");
  expect(asking(turns, ["b1"]).begun).toEqual([]);
});
