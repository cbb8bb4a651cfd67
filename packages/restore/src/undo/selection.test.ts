/** A selection that cannot be understood is refused, and never widened. */
import { parseSchema } from "@patina/database";
import { expect, test } from "vitest";
import { type Selection, selectTables } from "./selection.ts";

const table = (name: string, columns: string): string => `CREATE TABLE ${name} (${columns} TEXT NOT NULL PRIMARY KEY);`;
const schemas = {
  past: parseSchema(table("t", "old, id") + table("u", "id") + table("gone", "id") + table("rekeyed", "a")),
  present: parseSchema(table("t", "added, id") + table("u", "id") + table("late", "id") + table("rekeyed", "b")),
};

test.each<[Selection, RegExp]>([
  [{ tables: ["t", "_patina_tokens"] }, /not a table of the schema/],
  [{ tables: ["gone"] }, /no longer in the schema/],
  [{ tables: ["late"] }, /newer than the checkpoint/],
  [{ tables: ["rekeyed"] }, /another primary key/],
  [{ tables: ["t", "u"], where: "old = 1" }, /does not fit u/],
  [{ where: "" }, /does not fit/],
  [{ where: "idd = 1" }, /no such column/],
  [{ where: "id = ?" }, /does not fit/],
  [{ where: "id = 1) OR (1" }, /does not fit/],
  [{ where: "1 LIMIT 5" }, /does not fit/],
  [{ where: "1; DELETE FROM t" }, /does not fit/],
])("refuses %j", (selection, message) => {
  expect(() => selectTables(schemas, selection)).toThrow(message);
});

test("a condition selects nothing where its column is missing", () => {
  const { tables } = selectTables(schemas, { where: "added = 1" });
  expect(tables).toMatchObject([{ table: { name: "t" }, where: { past: "0", present: "(added = 1\n)" } }]);
});
