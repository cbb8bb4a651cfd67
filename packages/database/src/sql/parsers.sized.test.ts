/** The parsers of users' SQL survive any input. */
import { must } from "@patina/base";
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { tableOf } from "../tables/layout.ts";
import { parseSchema } from "../tables/schema.ts";
import { assignmentsOf } from "./assignments.ts";
import { CheapWrites } from "./cheap-writes.ts";
import { tokensInParentheses } from "./clauses.ts";
import { maxValueCopies } from "./cost.ts";
import { numberParameters } from "./parameters.ts";
import { assertReadStatement } from "./read-statement.ts";
import { assertNoSecretTables } from "./secrets.ts";
import { tokenize } from "./tokens.ts";
import { rewriteWrite } from "./write-statement.ts";

const SCHEMA = `CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a INTEGER NOT NULL DEFAULT (1) CHECK (a > 0), b TEXT AS (a || 'x'));
  CREATE INDEX i ON t (a); CREATE VIEW v AS SELECT a FROM t;`;
const WRITES = [
  "INSERT OR IGNORE INTO main.t AS x (id, a) VALUES ('a', ?), (:b, 2) ON CONFLICT (id) DO UPDATE SET a = excluded.a + 1",
  "WITH c AS (SELECT 1) UPDATE t SET (id, a) = (SELECT 'a', ?) WHERE a BETWEEN 1 AND 2",
  "DELETE FROM [t] WHERE (id IN (?, 'b') AND replace(a, 'x', 'y') = 1);",
];
const table = tableOf(must(parseSchema(SCHEMA).tables[0], "a table"));
const cheap = new CheapWrites(() => table);

const PARSERS: readonly Parser[] = [
  { name: "schemas", samples: [SCHEMA], parse: (text) => parseSchema(text) },
  {
    name: "writes",
    samples: WRITES,
    parse: (sql) => [
      cheap.isCheap([{ sql, params: [] }]),
      assignmentsOf(tokenize(rewriteWrite(sql, () => table)), () => table.insertColumns),
    ],
  },
  {
    name: "queries",
    samples: ["WITH c AS (SELECT ?2, :a, x'00') SELECT hex(a) /* c */ FROM \"t\", _patina_meta WHERE a LIKE 'x%';"],
    parse: (sql) => [
      assertReadStatement(sql),
      assertNoSecretTables(sql),
      numberParameters(tokenize(sql)),
      maxValueCopies(tokenize(sql)),
    ],
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

test("a write with parentheses that close nothing is not cheap, and its check ends", () => {
  const sql = "DELETE FROM t WHERE id = 1)) AND replace(a";
  const tokens = tokenize(sql);
  expect(tokensInParentheses(tokens, tokens.length - 2)).toEqual(tokens.slice(-1));
  expect(cheap.isCheap([{ sql, params: [] }])).toBe(false);
});
