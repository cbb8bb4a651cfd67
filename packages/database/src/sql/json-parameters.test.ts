/** What `2.0` and a list of small numbers mean in each place of a statement. */
import type { SqlValue } from "@patina/base";
import { expect, test } from "vitest";
import { tableOf } from "../tables/layout.ts";
import { parseSystemTable } from "../tables/schema.ts";
import { sinksOfAssignments } from "../write/typed-values.ts";
import { JsonParameters } from "./json-parameters.ts";

const BYTES = Uint8Array.of(2, 4);
const REFUSED = "refused";

function meaningOf(sql: string, value: SqlValue, { keyType = "TEXT", isOwnApi = true } = {}): unknown {
  const table = tableOf(parseSystemTable(`CREATE TABLE t (id ${keyType} NOT NULL PRIMARY KEY, s TEXT, r REAL)`));
  try {
    const params = sql.includes(":x") ? { x: value } : [value];
    const parameters = new JsonParameters(sql, (tokens) => ({
      numeric: new Set(["n", "r"]),
      stored: /INTO|SET/.test(sql) ? sinksOfAssignments(table, tokens) : undefined,
    }));
    return Object.values(parameters.valuesOf(params, isOwnApi))[0];
  } catch (thrown) {
    expect(thrown).toMatchObject({ code: "sql-not-allowed", hint: expect.stringContaining("CAST") as unknown });
    return REFUSED;
  }
}

test.each<[string, unknown]>([
  ["UPDATE t SET r = n / ?", 2],
  ["SELECT ? * 3", 2],
  ["SELECT n / (coalesce(abs(?), 1))", 2],
  ["SELECT (?) / n", 2],
  ["UPDATE t SET r = iif(:x IS NULL, 0, n / :x)", 2],
  ["SELECT ? AS v FROM t WHERE n / v > 2", 2],
  ["SELECT n / ? v FROM t ORDER BY v", 2],
  ["SELECT n / CASE WHEN n THEN ? WHEN 0 THEN 1 END", 2],
  ["SELECT * FROM t WHERE n / ? NOT BETWEEN 0 AND r", 2],
  ["SELECT * FROM t WHERE (s + 1) < (n / ?)", 2],
  ["SELECT sum(?) OVER () / 3", 2],
  ["SELECT * FROM t WHERE s ->> 'a' / -? > (SELECT avg(r) FROM t) AND r BETWEEN 1 AND 2", 2],
  ["INSERT INTO t SELECT id, s, ? / n FROM t", 2],
  ["INSERT INTO t VALUES (1, 'a', :x) ON CONFLICT DO UPDATE SET r = r + :x", 2],
  ["UPDATE t SET r = r / :x WHERE :x <> 0", 2],
  ["UPDATE t SET s = CASE WHEN r > ? * 2 THEN 'hot' END", 2],
  ["UPDATE t SET s = datetime(? / 1000, 'unixepoch')", 2],
  ["UPDATE t SET s = ? + 1", 2n],
  ["DELETE FROM t WHERE id <> ? - 1", 2n],
  ["DELETE FROM t WHERE desc <> ? - 1", 2n],
  ["DELETE FROM t WHERE ? - 1 BETWEEN 0 AND s", 2n],
  ["DELETE FROM t WHERE id IN (? - 1, 5) AND r / 2 > 1", 2n],
  ["INSERT INTO t (id) SELECT ? + n FROM t", 2n],
  ["INSERT INTO t (id) SELECT v FROM (SELECT n + ? AS v FROM t)", 2n],
  ["UPDATE t SET s = json_set(s, '$.n', (s ->> 'n') + ?)", 2n],
  ["UPDATE t SET s = datetime('now', '+' || (? * 60) || ' seconds')", 2n],
  ["UPDATE t SET r = CASE WHEN n > 1 THEN ? ELSE r / 2 END", 2n],
  ["UPDATE t SET s = r / 2 + ?", 2n],
  ["SELECT r / 2, ? AS tag FROM t", 2n],
  ["SELECT * FROM t WHERE s = ?", 2n],
  ["SELECT n / 2 FROM t WHERE s IN (1, ?)", 2n],
  ["SELECT n / 2 FROM t WHERE ? = s", 2n],
  ["SELECT n / 2 FROM t LIMIT ?", 2n],
  ["SELECT n / CAST(? AS REAL)", 2n],
  ["SELECT n / 2, substr(s, ?) FROM t", 2n],
  ["SELECT s ->> ? FROM t", 2n],
  ["UPDATE t SET s = coalesce(?, s), r = r / 2", 2n],
  ["INSERT INTO t VALUES (1, 2, 3 / 4), (?, 'a/b', 1)", 2n],
  ["INSERT INTO t SELECT ?, s, r / 2 FROM t", 2n],
  ["WITH p(v) AS (VALUES (?)) SELECT * FROM t, p WHERE s = v", 2n],
  ["UPDATE t SET r = n / :x WHERE id = :x", REFUSED],
  ["UPDATE t SET s = n / ?", REFUSED],
  ["DELETE FROM t WHERE id <> ? / 2", REFUSED],
  ["SELECT * FROM t WHERE ? / 2 IN (SELECT s FROM t)", REFUSED],
  ["SELECT * FROM t WHERE s NOT BETWEEN 1 AND ? / 2", REFUSED],
  ["SELECT n / ? AS v FROM t WHERE t.s = v", REFUSED],
  ["SELECT 'web-' || (n / ?)", REFUSED],
  ["WITH p(v) AS (VALUES (?)) SELECT n / v FROM t, p", REFUSED],
  ["SELECT n / (SELECT ?)", REFUSED],
])("2.0 in %s is %o", (sql, meaning) => {
  expect(meaningOf(sql, 2)).toBe(meaning);
});

test.each<[string, unknown]>([
  ["INSERT INTO t VALUES (?, 'a', 1 / 2)", 2n],
  ["INSERT INTO t VALUES (1, 'a', 1 / ?)", 2],
  ["INSERT INTO t SELECT id, s, ? * 2 FROM t", 2],
  ["INSERT INTO t VALUES (? + 1, 'a', 1)", 2n],
  ["INSERT INTO t SELECT * FROM (SELECT ? + 1, 'a', 1)", 2n],
  ["INSERT INTO t VALUES (? / 2, 'a', 1)", REFUSED],
])("with a BLOB key, 2.0 in %s is %o", (sql, meaning) => {
  expect(meaningOf(sql, 2, { keyType: "BLOB" })).toBe(meaning);
});

test.each<[string, unknown]>([
  ["DELETE FROM t WHERE id NOT IN (SELECT value FROM json_each(?))", "[2,4]"],
  ["SELECT * FROM JSON_TREE(coalesce(:x, '[]')) WHERE :x IS NOT NULL", "[2,4]"],
  ["SELECT value FROM json_each WHERE json = ?", "[2,4]"],
  ["SELECT * FROM t, json_each(s) WHERE id = ?", BYTES],
  ["INSERT INTO t SELECT value, CASE WHEN 1 THEN ? END AS b, 1 FROM json_each('[1]')", BYTES],
  ["INSERT INTO t SELECT ?, value, 1 FROM json_each('[1]')", BYTES],
  ["SELECT * FROM json_each(CAST(? AS BLOB))", BYTES],
  ["SELECT json_array(hex(?))", BYTES],
  ["SELECT json_array_length(?)", REFUSED],
  ["SELECT ? ->> 0", REFUSED],
  ["WITH p(v) AS (SELECT ?) SELECT value FROM p, json_each(v)", REFUSED],
  ["SELECT * FROM json_each(:x), t WHERE id = :x", REFUSED],
])("[2, 4] in %s is %o", (sql, meaning) => {
  expect(meaningOf(sql, BYTES)).toBe(meaning);
});

test("in Corrosion's protocol, 2.0 is always a real, and a list is always bytes", () => {
  const corrosion = { isOwnApi: false };
  expect(meaningOf("SELECT ?", 2, corrosion)).toBe(2);
  expect(meaningOf("SELECT json(?)", BYTES, corrosion)).toBe(BYTES);
  expect(meaningOf("SELECT * FROM json_each(?)", BYTES, corrosion)).toBe(REFUSED);
});
