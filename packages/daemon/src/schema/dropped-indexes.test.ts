/** Which DROP INDEX a schema may have. */
import { parseSchema } from "@patina/database";
import { expect, test } from "vitest";
import { withoutDroppedIndexes } from "./dropped-indexes.ts";

const TABLE = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, note DEFAULT '; DROP INDEX IF EXISTS x;');\n";

test("the statements go, and the lines of the others stay", () => {
  expect(withoutDroppedIndexes(`drop index\nif exists a;\n${TABLE}DROP INDEX IF EXISTS "b"`)).toBe(`\n\n${TABLE}`);
});

test.each([
  ["DROP INDEX a;", "line 2: DROP INDEX is not allowed"],
  ["DROP TABLE IF EXISTS t;", "line 2: DROP TABLE is not allowed"],
  ["DROP INDEX IF EXISTS a; CREATE INDEX A ON t (note);", "line 2: the schema both creates and drops"],
  ["CREATE INDEX IF NOT EXISTS a ON t (note);\nDROP INDEX IF EXISTS a;", "line 3: the schema both creates and drops"],
])("%s is refused", (sql, reason) => {
  expect(() => parseSchema(withoutDroppedIndexes(TABLE + sql))).toThrow(reason);
});
