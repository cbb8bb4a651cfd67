/** The parsers that plan live queries survive any input. */
import { Database } from "@patina/sqlite";
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { WholeRuns } from "../whole-runs.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT)";
const db = new Database(":memory:").exec(
  `${SCHEMA}; CREATE TABLE _patina_meta AS SELECT 'schema' AS key, '${SCHEMA}' AS value`,
);
const runs = new WholeRuns(db);
const LIMITS = { rowsMax: 10, resultBytesMax: 1000, matchesMax: 10, groupRowsMax: 10 };

const PARSERS: readonly Parser[] = [
  {
    name: "live queries",
    samples: [
      "SELECT t.id, date(u.a) AS d FROM t LEFT JOIN t u ON u.id = t.a WHERE (t.a = 'x' AND t.a BETWEEN 1 AND 2) ORDER BY 1",
      "SELECT a, count(*) FROM t WHERE a IN (1, 2) GROUP BY a HAVING max(id) > 1 LIMIT 5",
    ],
    parse: (sql) => runs.run({ ...LIMITS, spec: { sql, params: [], form: "plain" }, planned: undefined }),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});
