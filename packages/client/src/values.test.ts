/** A value keeps its meaning, or is refused. */
import { expect, test } from "vitest";
import { jsonOf, keyQueryOf, statementOf } from "./values.ts";

const cyclic: unknown[] = [];
cyclic.push(cyclic);

test("values become the JSON that an agent reads them from", () => {
  const values = [
    2n ** 63n - 1n,
    Buffer.of(1, 2),
    Uint8Array.of(3).buffer,
    new Date(0),
    { a: undefined, b: [true, null] },
  ];
  expect(jsonOf(values)).toBe('[9223372036854775807,[1,2],[3],"1970-01-01T00:00:00.000Z",{"b":[true,null]}]');
});

test("a large whole number keeps its digits", () => {
  expect(jsonOf([2 ** 60, 1e300, 0.5])).toBe("[1152921504606846976,1e+300,0.5]");
});

test("values that JSON would change are refused", () => {
  for (const value of [
    undefined,
    NaN,
    { a: -Infinity },
    new Map(),
    new Date(NaN),
    Float32Array.of(1),
    () => 1,
    "\ud800",
    cyclic,
  ])
    expect(() => jsonOf([value])).toThrow("cannot be sent as a value");
});

test("only a list that is all of IN (…) becomes several parameters", () => {
  const sql = ["a NOT in ( -- ids\n", "/* all */) AND b IN (", ") AND c = ", " AND d IN (", ", 1)"];
  expect(statementOf(sql, [[1, 2], [], [3], [4]])).toEqual([
    "a NOT in ( -- ids\n?,?/* all */) AND b IN () AND c = ? AND d IN (?, 1)",
    [1, 2, [3], [4]],
  ]);
});

test("a statement inside another one is refused", () => {
  const inner = statementOf(["id = ", ""], [7]);
  expect(() => statementOf(["DELETE FROM machines WHERE ", ""], [inner])).toThrow("cannot be a value");
});

test("a key is looked up as it was written, or refused", () => {
  expect(keyQueryOf({ a: "[x", b: true, c: 7n, d: new Date(0) })).toBe("a=%5Bx&b=1&c=7&d=1970-01-01T00%3A00%3A00.000Z");
  for (const id of [null, Buffer.of(1), [1]]) expect(() => keyQueryOf({ id })).toThrow("cannot look up id");
});
