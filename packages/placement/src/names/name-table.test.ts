/** The table of names, compared with a `Map`. */
import { Rng } from "@patina/base";
import { expect, test } from "vitest";
import { NameTable } from "./name-table.ts";

const PIECES = ["a", "b", "ab", "\u0000", "\u007f", "é", "\u0800", "🚀", "\ud83d", "\uffff", "x".repeat(130)];

test.each([1, 2, 3])("has what a map has, in order, while it grows and shrinks: seed %i", (seed) => {
  const rng = new Rng(seed);
  const newName = (): string => Array.from({ length: rng.below(5) }, () => rng.pick(PIECES)).join("");
  const [table, model] = [new NameTable(), new Map<string, string>()];
  const wrong: string[] = [];
  for (const removalsInTen of [1, 5, 10]) {
    const known = [...model.keys()];
    for (let step = 0; step < 6000; step++) {
      const name = (rng.below(10) < removalsInTen ? rng.pick(known) : undefined) ?? newName();
      const bytes = Uint8Array.from({ length: rng.pick([0, 1, 9, 200]) ?? 0 }, () => rng.below(256));
      const value = rng.below(10) < removalsInTen ? undefined : { bytes, length: bytes.length };
      if (table.set(name, value)?.join() !== model.get(name)) wrong.push(name);
      if (value === undefined) model.delete(name);
      else model.set(name, bytes.join());
      const other = newName();
      if (table.get(other)?.join() !== model.get(other)) wrong.push(other);
    }
    const sorted = [...model.keys()].sort();
    expect([wrong, table.size]).toEqual([[], model.size]);
    expect(table.names("", Infinity)).toEqual(sorted);
    for (const from of Array.from({ length: 100 }, newName)) {
      expect(table.names(from, 40)).toEqual(sorted.filter((name) => name >= from).slice(0, 40));
    }
  }
});

test("names that come in their order are found, also with other edits between them", () => {
  const rng = new Rng(4);
  const names = [
    ...new Set(Array.from({ length: 5000 }, () => Array.from({ length: 5 }, () => rng.pick(PIECES)).join(""))),
  ].sort();
  const [table, model] = [new NameTable(), new Set<string>()];
  for (const [at, name] of names.entries()) {
    const others = rng.below(20) === 0 ? [names[at - rng.below(3)] ?? name] : [];
    table.set(name, { bytes: Uint8Array.of(1), length: 1 });
    model.add(name);
    for (const other of others) {
      table.set(other, undefined);
      model.delete(other);
    }
  }
  expect(table.names("", Infinity)).toEqual([...model]);
  expect(names.filter((name) => table.get(name) !== undefined)).toEqual([...model]);
});
