/** Tables for terminals. */
import { expect, test } from "vitest";
import { pc, withoutColours } from "./colours.ts";
import { renderTable } from "./output.ts";

const linesOf = (rows: unknown[][]): string[] =>
  withoutColours(renderTable(["a", "b"], rows))
    .trimEnd()
    .split("\n");

test("columns are aligned by the width that a terminal shows", () => {
  const rows = ["東京", "e\u0301", pc.red("red"), null].map((value, i) => [value, i]);
  expect(linesOf(rows)).toEqual(["a     b", "東京  0", "e\u0301     1", "red   2", "-     3"]);
});

test("a value can neither command the terminal nor imitate a row", () => {
  expect(linesOf([["\u001b[31m\r\n\t\0\u009b\u202e", ["\u009b"]]])[1]).toBe(
    String.raw`\x1b[31m\r\n\t\x00\x9b\u202e  ["\x9b"]`,
  );
});

test("one large value among 100,000 rows is printed whole, and widens no other row", () => {
  const large = "x".repeat(1 << 20);
  const lines = linesOf(Array.from({ length: 100_000 }, (_, i) => [i === 0 ? large : "y", i]));
  expect([lines.length, lines[1] === `${large}  0`, lines.at(-1)]).toEqual([100_001, true, "y  99999"]);
});
