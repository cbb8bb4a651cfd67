/** Statements in which the layout of the file could show: each does what it does in plain SQLite, or is refused. */
import { AppError, type SqlValue, type Statement } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { addJsonContains } from "../sql/json-contains.ts";
import { sqlError } from "../sqlite/sqlite-error.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";
import { TrialRunner } from "../write/trial-runner.ts";
import { DeclaredSchema } from "./declared-schema.ts";

const SCHEMA = `
  CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, kind TEXT DEFAULT 'a', n INTEGER, at TEXT, twice AS (2 * n));
  CREATE INDEX t_kind ON t (kind);
  CREATE TABLE u (id INTEGER PRIMARY KEY, n INTEGER CHECK (rowid > 0));
  CREATE TABLE objects (oid INTEGER, name TEXT NOT NULL PRIMARY KEY);
  CREATE TABLE bare (id TEXT NOT NULL PRIMARY KEY) WITHOUT ROWID;
  CREATE TABLE old (id TEXT NOT NULL PRIMARY KEY, year INTEGER);
  CREATE VIEW named AS SELECT oid FROM objects;
  CREATE VIEW captured AS SELECT value FROM json_each('[2,3]') WHERE EXISTS (SELECT 1 FROM u WHERE rowid = value);
  CREATE VIEW nested AS SELECT * FROM captured;
  CREATE VIEW tables AS SELECT name FROM sqlite_master WHERE type = 'table'`;
const ROWS = [
  "INSERT INTO t VALUES ('a', 'a', 1, '2019-05'), ('b', 'a', 2, '2021-05'), ('c', 'b', 3, '2022-11'), ('d', 'sqlite_db', 4, '2023-01')",
  "INSERT INTO u VALUES (2, 1), (4, 2), (7, 3)",
  "INSERT INTO objects VALUES (1, 'x'), (4, 'y'), (NULL, 'z')",
  "INSERT INTO bare VALUES ('x')",
];
const TABLES = ["t", "u", "objects", "old"];

const scratch = new Scratch("declared");
afterAll(() => scratch.remove());

const statementOf = (sql: string, params: SqlValue[] = []): Statement => ({ sql, params, typed: true });
const rowsIn = (db: Database, sql: string, params: SqlValue[] = []): unknown[] =>
  db.prepare(sql).raw().safeIntegers().all(params);
const contentsOf = (db: Database): unknown[] => TABLES.map((name) => rowsIn(db, `SELECT * FROM ${name} ORDER BY 1, 2`));

/** A replica and a plain database with the same rows. `write` takes the same path as an agent would. */
function open() {
  const path = scratch.newPath();
  const replica = openTestDatabase(path, 1, SCHEMA);
  const reader = new Database(path, { readonly: true });
  const plain = new Database(":memory:").exec([SCHEMA, ...ROWS].join(";"));
  for (const db of [reader, plain]) addJsonContains(db);
  onTestFinished(() => [reader, plain, replica].forEach((it) => it.close()));
  const [declared, trials] = [new DeclaredSchema(reader), new TrialRunner(path)];
  const write = (...statements: Statement[]): readonly number[] => {
    const tried = replica.canRunOnMainThread(statements) ? undefined : trials.run(statements);
    const [outcome] = replica.commit([{ kind: "statements", statements: tried?.statements ?? statements }], 1000);
    if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
    return (tried ?? outcome).rowsAffected;
  };
  write(...ROWS.map((sql) => statementOf(sql)));
  const query = (sql: string, params: SqlValue[] = []): unknown[] =>
    rowsIn(declared.connectionFor({ sql, params }), sql, params);
  return { reader, plain, write, query };
}

function errorOf(work: () => unknown): AppError | undefined {
  try {
    work();
    return undefined;
  } catch (thrown) {
    return thrown instanceof AppError ? thrown : sqlError(thrown);
  }
}

const NO_ROWID = { code: "sql-error", hint: expect.stringMatching(/primary key.*ORDER BY … LIMIT/) as unknown };

test("a column cannot be called true, because queries would read the constant instead", () => {
  const schema = 'CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, "True" INTEGER)';
  expect(errorOf(() => openTestDatabase(scratch.newPath(), 1, schema))?.code).toBe("schema-invalid");
});

describe("a write", () => {
  test.each([
    "DELETE FROM u WHERE rowid = 4",
    "UPDATE u SET n = _rowid_ WHERE oid IN (SELECT n FROM t)",
    "DELETE FROM u WHERE EXISTS (SELECT 1 FROM t WHERE t.n = u.rowid)",
    "INSERT INTO u (rowid, n) SELECT 10 + n, n FROM t",
    "DELETE FROM objects WHERE oid = 1",
    "DELETE FROM u WHERE id IN (SELECT oid FROM objects JOIN t ON t.n = oid)",
    "DELETE FROM u WHERE id IN (SELECT oid FROM t RIGHT JOIN (SELECT oid FROM objects) ON t.n = oid)",
    "DELETE FROM u WHERE id IN (SELECT oid FROM named FULL OUTER JOIN t ON t.n = oid)",
    "DELETE FROM objects WHERE EXISTS (SELECT 1 FROM bare WHERE oid = 4)",
    "DELETE FROM t WHERE n IN (SELECT rowid FROM json_each('[7,8,9]'))",
    "DELETE FROM t WHERE n = (SELECT n AS rowid FROM t ORDER BY rowid DESC LIMIT 1)",
    "UPDATE t AS oid SET kind = 'rowid' WHERE oid.kind IN ('oid', 'b')",
    "DELETE FROM t WHERE kind IN ('sqlite_db', '_patina_meta', 'sqlite_master')",
    "INSERT INTO t (id) SELECT 'sqlite_' || kind FROM t GROUP BY kind",
    "DELETE FROM t INDEXED BY t_kind WHERE kind IN (SELECT 'a')",
    "WITH replace AS (SELECT 'a') DELETE FROM t WHERE id IN replace",
    "INSERT INTO t SELECT id || 2, kind, n, at FROM main.t WHERE true ON CONFLICT (id COLLATE BINARY) DO NOTHING",
    "UPDATE t SET n = strftime('%m', at)",
    "UPDATE t SET kind = 'tables' WHERE n IN (SELECT count(*) AS tables FROM u)",
    "INSERT INTO old SELECT 'x', '5' UNION ALL SELECT id, at FROM t UNION ALL VALUES ('y', '6'), ('z', 1.5)",
    "INSERT INTO old WITH c AS (SELECT 'x' AS id) SELECT id, '5' FROM c UNION ALL SELECT 'y', '6' ON CONFLICT DO NOTHING",
    `DELETE FROM t WHERE corro_json_contains('{"n":2}', json_object('n', n))`,
    "INSERT INTO old SELECT id, replace(substr(at, 1, 4), 'x', '') AS year FROM t WHERE year < '2020'",
    "INSERT INTO old SELECT 'x', printf('%d', 5 * n) FROM t ORDER BY 2 LIMIT 1",
    "INSERT INTO old VALUES ('x', '1'), ('y', '2') EXCEPT SELECT 'x', 1;",
    "INSERT INTO old SELECT id, n || '' FROM t UNION SELECT 'z', '5' ORDER BY id LIMIT 2 ON CONFLICT DO NOTHING",
    "INSERT INTO old SELECT id, iif(n = 1, '1', 'bad') AS year FROM t WHERE year <> 'bad'",
    "UPDATE u SET (id, n) = (SELECT u.id + 100, printf('%d', 5 * t.n) FROM t WHERE t.n >= u.n ORDER BY 2)",
  ])("does what SQLite does: %s", (sql) => {
    const { reader, plain, write } = open();
    const { changes } = plain.prepare(sql).run();
    expect([write(statementOf(sql)), contentsOf(reader)]).toEqual([[changes], contentsOf(plain)]);
    expect(changes).toBeGreaterThan(0);
  });

  test.each<[string, object]>([
    ["DELETE FROM t WHERE rowid IN (SELECT rowid FROM t WHERE kind = 'a' LIMIT 1)", NO_ROWID],
    ['DELETE FROM u WHERE id IN (SELECT "ROWID" FROM u WHERE n = 1)', NO_ROWID],
    ["DELETE FROM u WHERE id IN (SELECT u.'oid' FROM main.u WHERE n = 1)", NO_ROWID],
    ["WITH done AS (SELECT _rowid_ FROM t WHERE n < 2) DELETE FROM t WHERE rowid IN done", NO_ROWID],
    ["DELETE FROM u WHERE id = (SELECT id FROM u ORDER BY rowid DESC LIMIT 1)", NO_ROWID],
    ["INSERT INTO u VALUES (2, 0) ON CONFLICT DO UPDATE SET n = (SELECT max(rowid) FROM u)", NO_ROWID],
    ["DELETE FROM objects WHERE EXISTS (SELECT 1 FROM u WHERE oid = 4)", NO_ROWID],
    ["DELETE FROM objects WHERE EXISTS (SELECT 1 FROM u WHERE oid IS NULL)", NO_ROWID],
    ["DELETE FROM objects WHERE EXISTS (SELECT 1 FROM u WHERE oid IS NOT NULL)", NO_ROWID],
    ["DELETE FROM objects WHERE EXISTS (SELECT 1 FROM u WHERE oid NOTNULL)", NO_ROWID],
    ["DELETE FROM objects WHERE EXISTS (SELECT 1 FROM u WHERE oid NOT NULL)", NO_ROWID],
    ["DELETE FROM t WHERE n NOT IN nested", NO_ROWID],
    ["DELETE FROM t ORDER BY rowid LIMIT 1", NO_ROWID],
    ["REPLACE INTO t ('rowid', id) VALUES (1, 'z')", NO_ROWID],
    ["UPDATE t SET n = strftime('%Y-%m', '2020-05-01')", { code: "bad-request" }],
    ["UPDATE t SET n = 0 FROM t", { message: "target object/alias may not appear in FROM clause: t" }],
    ["INSERT INTO old SELECT id, '5' FROM t ON CONFLICT DO NOTHING", { message: 'near "DO": syntax error' }],
    ["INSERT INTO old SELECT id, printf('%03d', n) FROM t", { code: "bad-request", details: { field: "year" } }],
    ["DELETE FROM u WHERE n IN (SELECT n FROM t INDEXED BY t_kind)", { hint: expect.stringContaining("INDEXED BY") }],
    ["DELETE FROM t WHERE id NOT IN (SELECT name FROM pragma_table_info('t') WHERE pk)", { code: "sql-not-allowed" }],
    ["DELETE FROM t WHERE id NOT IN tables", { code: "sql-not-allowed" }],
    ["UPDATE t SET n = total_changes()", { code: "sql-not-allowed" }],
  ])("is refused, and changes nothing: %s", (sql, error) => {
    const { reader, plain, write } = open();
    expect(errorOf(() => write(statementOf(sql)))).toMatchObject(error);
    expect(contentsOf(reader)).toEqual(contentsOf(plain));
  });

  test.each([
    "INSERT INTO t ('id', '_patina_hlc') VALUES ('a', 1)",
    "UPDATE t SET '_patina_hlc' = 1",
    "UPDATE t SET kind = 'sqlite_db', '_patina_hlc' = 1",
    "UPDATE t SET (n, '_patina_hlc') = (1, 2)",
    "UPDATE t SET n = t.'_patina_hlc'",
    "UPDATE t SET n = '_patina_rows_t'.n",
    "INSERT INTO old VALUES (1, (SELECT hlc FROM '_patina_origins'))",
    "INSERT INTO old SELECT key, 1 FROM u 'sqlite_alias', '_patina_meta'",
    "DELETE FROM t WHERE (1, 2) IN '_patina_meta'",
    "INSERT INTO t (id) VALUES (1) ON CONFLICT ('id', '_patina_hlc') DO NOTHING",
    "WITH x('a', '_patina_hlc') AS (VALUES (1, 2)) DELETE FROM t",
  ])("cannot pass a reserved name as a string: %s", (sql) => {
    expect(errorOf(() => open().write(statementOf(sql)))?.code).toBe("sql-not-allowed");
  });

  test("sees no counter of an earlier transaction", () => {
    const { write, query } = open();
    const record = (id: string): Statement =>
      statementOf(`INSERT INTO t (id, n, at) VALUES ('${id}', last_insert_rowid(), changes())`);
    write(statementOf("INSERT INTO u SELECT id + 50, n FROM u"), record("x"));
    write(record("y"));
    expect(query("SELECT n, at FROM t WHERE id > 'w'")).toEqual([
      [57n, "3"],
      [0n, "0"],
    ]);
  });
});

describe("a query", () => {
  test.each([
    "SELECT oid FROM objects JOIN u ON u.id = oid",
    "SELECT rowid, value FROM json_each('[5,6]') WHERE value NOT IN (SELECT id FROM u)",
    "SELECT n AS oid FROM u ORDER BY oid DESC",
    "SELECT * FROM named",
    "WITH replace AS (SELECT 1) SELECT * FROM replace",
    "SELECT id FROM t WHERE kind IN ('sqlite_db', 'sqlite_master')",
    "SELECT type, name, sql FROM sqlite_master WHERE name NOT LIKE '_patina_%'",
    "SELECT * FROM tables",
    "SELECT count(*) AS tables FROM t",
    "SELECT type FROM main.'sqlite_master' WHERE name = 't'",
    "SELECT * FROM pragma_table_xinfo('t')",
    "SELECT m.name, i.name FROM main.sqlite_schema m, pragma_index_list(m.name) i",
    "SELECT name, type, wr FROM pragma_table_list ORDER BY 1",
  ])("returns what SQLite returns: %s", (sql) => {
    const { plain, query } = open();
    expect(query(sql)).toEqual(rowsIn(plain, sql));
    expect(query(sql)).not.toEqual([]);
  });

  test.each<[string, object]>([
    ["SELECT rowid FROM t", NO_ROWID],
    ["SELECT value FROM json_each('[2,3,4]') WHERE EXISTS (SELECT 1 FROM u WHERE rowid = value)", NO_ROWID],
    ["SELECT n AS oid FROM u WHERE oid > 2", NO_ROWID],
    ["SELECT rowid FROM u, json_each('[1]')", NO_ROWID],
    ["SELECT * FROM nested", NO_ROWID],
    ["SELECT id FROM t WHERE id IN (SELECT name FROM sqlite_master)", { code: "sql-not-allowed" }],
    ["SELECT name, page_count FROM sqlite_master, pragma_page_count", { code: "sql-not-allowed" }],
  ])("is refused: %s", (sql, error) => {
    expect(errorOf(() => open().query(sql))).toMatchObject(error);
  });

  test("that names one of Patina's own tables is about the file", () => {
    const { query } = open();
    expect(query("SELECT type FROM sqlite_schema WHERE name = ?", ["_patina_rows_t"])).toEqual([["table"]]);
    expect(query("SELECT oid FROM _patina_rows_objects, u WHERE _patina_version = 1 AND u.id = oid")).toEqual([[4n]]);
  });
});
