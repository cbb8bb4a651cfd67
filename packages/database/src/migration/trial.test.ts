/** Plans on a connection that only reads, and schemas at their limits. */
import { must, type Write } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";
import { planChange } from "./trial.ts";

const scratch = new Scratch("trial");
afterAll(() => scratch.remove());

const tables = (count: number, more = ""): string =>
  Array.from({ length: count }, (_, i) => `CREATE TABLE t${i} (id TEXT NOT NULL PRIMARY KEY, v TEXT${more});\n`).join(
    "",
  );
const run = (...texts: string[]): Write => ({
  kind: "statements",
  statements: texts.map((sql) => ({ sql, params: [] })),
});

function open(schema = tables(1)) {
  const path = scratch.newPath();
  const database = openTestDatabase(path, 1, schema);
  const reader = new Database(path, { readonly: true });
  onTestFinished(() => [reader, database].forEach((it) => it.close()));
  return { database, plan: (sql: string) => planChange(reader, { sql, ignored: [], author: "a".repeat(32) }) };
}

test("a thousand tables are applied, and larger schemas and changes are refused", () => {
  const { database, plan } = open();
  database.commit([{ kind: "rows", rows: [must(plan(tables(1000)).write, "a write")] }], 1);
  expect(database.commit([run("INSERT INTO t999 VALUES ('a', 'b')")], 2)).toMatchObject([
    { rows: [{ table: "t999" }] },
  ]);
  const views = Array.from({ length: 2049 }, (_, i) => `CREATE VIEW v${i} AS SELECT 1;`).join("");
  for (const sql of [tables(1025), tables(1000) + views, tables(1000, ", w TEXT"), `-- ${"x".repeat(1 << 20)}`]) {
    expect(() => plan(sql)).toThrow(expect.objectContaining({ code: "schema-too-large" }));
  }
});

test.each([
  ["a check", tables(1, ", w TEXT CHECK (v <> 'odd')")],
  ["a generated column", tables(1, ", w TEXT NOT NULL AS (nullif(v, 'odd'))")],
  ["an index", `${tables(1)} CREATE INDEX i ON t0 (v ->> 'a')`],
])("%s that only the last row fails is refused", (_, sql) => {
  const { database, plan } = open();
  database.commit([run("INSERT INTO t0 VALUES ('a', '{}')")], 1);
  expect(plan(sql).write).toBeDefined();
  database.commit([run("INSERT INTO t0 VALUES ('z', 'odd')")], 2);
  expect(() => plan(sql)).toThrow(expect.objectContaining({ code: "schema-invalid" }));
});

test("writes are captured after the first write to their table was rolled back", () => {
  const { database } = open(tables(2));
  const insert = (table: string): string => `INSERT INTO ${table} VALUES ('a', 'b')`;
  const twice = (table: string): Write => run(insert(table), insert(table));
  const captured = { rows: [{ key: ["a"] }] };
  expect(database.commit([twice("t0"), run(insert("t0")), twice("t1")], 1)).toMatchObject([
    { ok: false },
    captured,
    { ok: false },
  ]);
  expect(database.commit([run(insert("t1"))], 2)).toMatchObject([captured]);
});

test("a table may name itself in a check, and have comments, constraints and options", () => {
  const { database } = open(`CREATE TABLE IF NOT EXISTS "a (b" (id TEXT NOT NULL, n INT CHECK ("A (b".n > 0) -- a, b)
    , CONSTRAINT k PRIMARY KEY (id), CHECK (main.[a (b].n < 9)) strict, without rowid`);
  const outcomes = database.commit(
    [0, 9, 5].map((n) => run(`INSERT INTO "a (b" VALUES ('a', ${n})`)),
    1,
  );
  expect(outcomes.map(({ ok }) => ok)).toEqual([false, false, true]);
});

test("the plan warns of new columns whose type SQLite reads differently", () => {
  const { plan } = open().plan(tables(1, ", a STRING, b uuid, c POINT, d VARCHAR(9), e BIGINT, f BOOLEAN, g SERIAL"));
  expect(plan.warnings.map((text) => text.split(" ", 2).join(" "))).toEqual([
    "t0.a: STRING",
    "t0.b: UUID",
    "t0.c: POINT",
    "t0.g: SERIAL",
  ]);
});

test("the plan warns of a no-break space, which makes the type a part of the name", () => {
  expect(open().plan(tables(1, ", n\u00a0INTEGER")).plan.warnings).toEqual([expect.stringContaining("no-break")]);
});

test("a syntax error has its line and column", () => {
  const sql = `${tables(1)}CREATE TABLE b (\n  id TEXT NOT NULL PRIMARY KEY,\n );`;
  expect(() => open().plan(sql)).toThrow(expect.objectContaining({ details: { line: 4, column: 2 } }));
});
