/** One rule for each type of column, in objects and in every place of a statement. */
import type { SqlValue, Write } from "@patina/base";
import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { convertToColumnType } from "../tables/column-value.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";

const scratch = new Scratch("typed");
const database = openTestDatabase(
  scratch.newPath(),
  1,
  `CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, name TEXT, ok BOOLEAN, n INTEGER,
  price REAL, amount DECIMAL(10,2), code STRING, day DATE, doc JSON, spot POINT, loose);`,
);
afterAll(() => {
  database.close();
  scratch.remove();
});

const statement = (sql: string, ...params: SqlValue[]): Write => ({
  kind: "statements",
  statements: [{ sql, params, typed: true }],
});

function waysToWrite(column: string, value: SqlValue): Write[] {
  const all = database.columns("t").map((name) => (name === "id" ? "'a'" : name === column ? "?" : "NULL"));
  const statements = [
    `REPLACE INTO t (id, ${column}) VALUES ('b', NULL), ('a', ?);`,
    `REPLACE INTO main.t AS x VALUES (${all.join()})`,
    `WITH w AS (SELECT 1) REPLACE INTO t ("${column.toUpperCase()}", id) SELECT?1 AS v, 'a' FROM w`,
    `INSERT INTO t (id) VALUES ('a') ON CONFLICT (id) DO UPDATE SET ${column} = :v WHERE :v NOTNULL`,
    `UPDATE t SET id = iif(1 IS DISTINCT FROM 2, id, id), ${column} = ? -- a remark`,
    `UPDATE t SET (id, ${column}) = (id, ?) WHERE id = 'a'`,
    `REPLACE INTO t (id, ${column}) SELECT 'a', ? UNION ALL SELECT 'b', name FROM t WHERE 0`,
    `REPLACE INTO t (id, ${column}) SELECT 'a', ? UNION SELECT 'b', 1`,
    ...(typeof value === "string" ? [`UPDATE t SET ${column} = coalesce(?, ${column})`] : []),
  ];
  return [
    { kind: "rows", rows: [{ table: "t", values: { id: "a", [column.toUpperCase()]: value }, typed: true }] },
    ...statements.map((sql) => statement(sql, value)),
    ...(typeof value === "string" ? [statement(`UPDATE t SET ${column} = '${value}'`)] : []),
  ];
}

/** The stored value, and the error's message if there is one. */
function resultOf(column: string, write: Write): unknown[] {
  const [, outcome] = database.commit([statement("REPLACE INTO t (id) VALUES ('a')"), write], 1);
  const [row = []] = database.read(`SELECT ${column} FROM t WHERE id = 'a'`);
  return outcome?.ok === false ? [...row, outcome.error.message] : row;
}

test.each<[string, SqlValue, SqlValue]>([
  ["name", "007", "007"],
  ["name", 0.1 + 0.2, "0.30000000000000004"],
  ["name", Uint8Array.of(22, 80), "[22,80]"],
  ["doc", Uint8Array.of(), "[]"],
  ["ok", "TRUE", 1n],
  ["ok", "f", 0n],
  ["n", "4.0", 4n],
  ["n", "9007199254740993.0", 9007199254740993n],
  ["n", " -9223372036854775808", -(2n ** 63n)],
  ["price", "1.000000000000000056e-01", 0.1],
  ["price", 3n, 3],
  ["price", "-9e999", -Infinity],
  ["amount", "12.50", 12.5],
  ["code", "4f1d", "4f1d"],
  ["code", "123", 123n],
  ["day", "2026-01-02", "2026-01-02"],
  ["spot", "(1,2)", "(1,2)"],
  ["loose", "007", "007"],
])("%s takes %o as %o", (column, value, stored) => {
  for (const write of waysToWrite(column, value)) expect(resultOf(column, write)).toEqual([stored]);
});

test.each<[string, SqlValue, string]>([
  ["ok", "maybe", "neither true nor false"],
  ["n", "four", "not a whole number"],
  ["n", 1.5, "not a whole number"],
  ["n", "007", "leading zeros"],
  ["n", "9223372036854775808", "64 bits"],
  ["n", Uint8Array.of(1), "not a whole number"],
  ["price", "1e999", "too large"],
  ["price", "1e-999", "rounded to 0"],
  ["price", 9007199254740993n, "rounded"],
  ["amount", "1,234.50", "not a number"],
  ["amount", "12345678901234567.89", "rounded"],
  ["code", "001234567890", "turn into a number"],
  ["code", "5e1234567890", "turn into a number"],
  ["day", "01022026", "leading zeros"],
])("%s refuses %o: %s", (column, value, why) => {
  for (const write of waysToWrite(column, value))
    expect(resultOf(column, write)).toEqual([null, expect.stringContaining(why)]);
});

test.each<[column: string, sql: string, sentBack: SqlValue]>([
  ["loose", "9007199254740993", "9007199254740993"],
  ["loose", "9e999", "9e999"],
  ["loose", "2.0", 2n],
  ["loose", "-0.0", 0n],
  ["loose", "1152921504606846976.0", 1152921504606847000n],
  ["loose", "1e20", "100000000000000000000"],
  ["name", "x'0102'", Uint8Array.of(1, 2)],
  ["n", "'four'", "four"],
  ["n", "1.5", 1.5],
  ["ok", "'true'", "true"],
])("%s keeps %s if its JSON is written back", (column, sql, sentBack) => {
  const store: Write = {
    kind: "statements",
    statements: [{ sql: `REPLACE INTO t (id, ${column}) VALUES ('j', ${sql})`, params: [] }],
  };
  const putBack: Write = { kind: "rows", rows: [{ table: "t", values: { [column]: sentBack, id: "j" }, typed: true }] };
  expect(database.commit([store, putBack], 1)).toMatchObject([{ ok: true }, { ok: true, change: undefined }]);
});

test.each<[SqlValue, SqlValue]>([
  [2.5, "2.5"],
  [2, "2"],
  [Infinity, "Infinity"],
  ["9007199254740993", 9007199254740993n],
])("an object can change %o to %o", (before, loose) => {
  const put: Write = { kind: "rows", rows: [{ table: "t", values: { id: "j", loose }, typed: true }] };
  const store: Write = { kind: "rows", rows: [{ table: "t", values: { id: "j", loose: before } }] };
  database.commit([store, put], 1);
  expect(database.read("SELECT loose FROM t WHERE id = 'j'")).toEqual([[loose]]);
});

test("every floating-point number is accepted, with however many digits a program prints it", async () => {
  const reals = fc.double({ noNaN: true, noDefaultInfinity: true }).filter((it) => it !== 0);
  await fc.assert(
    fc.property(reals, (real) => {
      for (const text of [String(real), real.toPrecision(17), real.toExponential(18)]) {
        expect(convertToColumnType({ name: "r", kind: "real" }, text)).toBe(real);
      }
    }),
  );
});
