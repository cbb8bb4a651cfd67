/** Hidden tables and columns keep their data and restrict no write. Which names a schema may use, hide and drop. */
import { AppError, type Change, must, Ranges, type SqlValue } from "@patina/base";
import { afterAll, afterEach, describe, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { decodeBody } from "../rows/body-codec.ts";
import { openTestDatabase, ScratchNodes } from "../testing/scratch-database.ts";

const WALL = 1_790_000_000_000;
const BASE = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT, m INTEGER);";
const wider = (column: string): string => `${BASE.slice(0, -2)}, ${column});`;
const nodes = new ScratchNodes("hidden");
const node = (schema: string): ReplicatedDatabase => nodes.open(schema);
let tick = 0;

afterEach(() => nodes.end());
afterAll(() => nodes.remove());

function commit(database: ReplicatedDatabase, write: Parameters<ReplicatedDatabase["commit"]>[0][number]): Change {
  const [outcome] = database.commit([write], WALL + ++tick);
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

const sql = (database: ReplicatedDatabase, ...texts: string[]): Change => {
  return commit(database, { kind: "statements", statements: texts.map((text) => ({ sql: text, params: [] })) });
};
const apply = (database: ReplicatedDatabase, schema: string, ignored: string[] = []): Change => {
  return commit(database, {
    kind: "rows",
    rows: [must(database.schemas.plan(schema, ignored).write, "something to apply")],
  });
};
const all = (database: ReplicatedDatabase): SqlValue[][] => database.read("SELECT * FROM t ORDER BY 1");

describe("a hidden column", () => {
  test.each([
    ["REPLACE", ["REPLACE INTO t VALUES ('1', 'new', 5)"]],
    ["INSERT OR REPLACE", ["INSERT OR REPLACE INTO t (id, a) VALUES ('1', 'other'), ('1', 'new')"]],
    ["a DELETE and an INSERT", ["DELETE FROM t WHERE id = '1'", "INSERT INTO t VALUES ('1', 'new', 5)"]],
    ["UPDATE", ["UPDATE t SET a = 'new' WHERE id = '1'"]],
  ])("keeps its values after %s", (_, statements) => {
    const [a, b] = [node(wider("n INTEGER DEFAULT 3, o TEXT")), node(wider("n INTEGER DEFAULT 3, o TEXT"))];
    b.apply([sql(a, "INSERT INTO t VALUES ('1', 'x', 1, 7, 'word'), ('2', 'y', 2, 8, NULL)")]);
    b.apply([apply(a, BASE, ["t.n", "t.o"])]);
    b.apply([sql(a, ...statements)]);
    expect(b.digest()).toBe(a.digest());
    a.apply([apply(b, wider("n INTEGER DEFAULT 3, o TEXT"))]);
    expect(all(a)).toEqual(all(b));
    expect(a.read("SELECT a, n, o FROM t WHERE id = '1'")).toEqual([["new", 7n, "word"]]);
  });

  test("may return with another default, and keeps written values that equal it", () => {
    const other = wider("n INTEGER DEFAULT 1");
    const [a, late] = [node(wider("n INTEGER")), node(other)];
    sql(a, "INSERT INTO t VALUES ('1', 'x', 1, 1), ('2', 'y', 2, 2), ('3', 'z', 3, NULL)");
    apply(a, BASE, ["t.n"]);
    apply(a, other);
    expect(a.read("SELECT n FROM t ORDER BY id")).toEqual([[1n], [2n], [1n]]);
    const again = nodes.reopened(a);
    late.apply(again.extract(again.origin, Ranges.of(1, 3), 1 << 20).changes);
    expect([all(late), late.digest()]).toEqual([all(again), again.digest()]);
  });

  test("returns with its values while another column returns with a new type", () => {
    const a = node(wider("n INTEGER, o TEXT"));
    sql(a, "INSERT INTO t VALUES ('1', 'x', 1, 7, '8')");
    apply(a, BASE, ["t.n", "t.o"]);
    apply(a, wider("n INTEGER, o INTEGER"));
    sql(a, "INSERT INTO t VALUES ('2', 'y', 2, 9, 10)");
    expect(a.read("SELECT n, o FROM t ORDER BY id")).toEqual([
      [7n, null],
      [9n, 10n],
    ]);
  });

  test("returns with its values after a column with a CHECK was hidden in between", () => {
    const [n, o] = ["n INTEGER", "o INTEGER CHECK (o > 0)"];
    const a = node(wider(`${n}, ${o}`));
    sql(a, "INSERT INTO t VALUES ('1', 'x', 1, 7, 8)");
    apply(a, wider(o), ["t.n"]);
    apply(a, wider(n), ["t.o"]);
    apply(a, wider(`${n}, ${o}`));
    expect(a.read("SELECT n, o FROM t")).toEqual([[7n, 8n]]);
  });

  test("moves with its row to another key, and replaces the values there", () => {
    const a = node(wider("n INTEGER"));
    sql(a, "INSERT INTO t VALUES ('1', 'x', 1, 7), ('2', 'y', 2, 8)");
    apply(a, BASE, ["t.n"]);
    sql(a, "UPDATE OR REPLACE t SET id = '2' WHERE id = '1'");
    apply(a, wider("n INTEGER"));
    expect(all(a)).toEqual([["2", "x", 1n, 7n]]);
  });

  test("does not turn a REPLACE with the same values into a change", () => {
    const a = node(wider("n INTEGER"));
    sql(a, "INSERT INTO t VALUES ('1', 'x', 1, 7)");
    apply(a, BASE, ["t.n"]);
    const write = {
      kind: "statements",
      statements: [{ sql: "REPLACE INTO t VALUES ('1', 'x', 1)", params: [] }],
    } as const;
    expect(a.commit([write], WALL)[0]).toMatchObject({ ok: true, change: undefined });
  });

  test.each(["n INTEGER NOT NULL DEFAULT 0 CHECK (n > 0)", "n INTEGER DEFAULT 5 CHECK (n > m)"])(
    "no longer checks writes: %s",
    (column) => {
      const [a, b, late] = [node(wider(column)), node(wider(column)), node(BASE)];
      const rows = sql(a, "INSERT INTO t VALUES ('1', 'x', 1, 7)");
      const hiding = apply(a, BASE, ["t.n"]);
      b.apply([rows, hiding]);
      late.apply([hiding]); // This member never had the column.
      const writes = [
        sql(late, "INSERT INTO t VALUES ('2', 'y', 100)"),
        sql(b, "INSERT INTO t VALUES ('3', 'z', 100)"),
      ];
      writes.push(sql(b, "UPDATE t SET m = 100 WHERE id = '1'"));
      for (const database of [a, b, late]) {
        database.apply([rows, ...writes]);
        expect(database.quarantinedCount()).toBe(0);
      }
      expect([a.comparableDigest(), all(a)]).toEqual([late.comparableDigest(), all(late)]);
      expect(nodes.reopened(a).comparableDigest()).toBe(b.comparableDigest());
    },
  );

  test("that is generated stores nothing, and returns with its source columns", () => {
    const [a, b] = [node(BASE), node(BASE)];
    const both = wider("n INTEGER, g INTEGER AS (m * 10 + n), h INTEGER CHECK (h > n)");
    b.apply([apply(a, both), sql(a, "INSERT INTO t (id, m, n, h) VALUES ('1', 1, 7, 8)")]);
    b.apply([apply(a, BASE, ["t.g", "t.h", "t.n"])]);
    expect([a.schemas.migrationError, b.schemas.migrationError, all(b)]).toEqual([
      undefined,
      undefined,
      [["1", null, 1n]],
    ]);
    expect(() => a.schemas.buildDropWrite(["t.g"])).toThrow("not hidden");
    a.apply([sql(b, "UPDATE t SET m = 2")]);
    b.apply([apply(a, both)]);
    for (const database of [a, b]) expect(database.read("SELECT m, n, g, h FROM t")).toEqual([[2n, 7n, 27n, 8n]]);
  });

  test("with a CHECK returns with its values, and can be dropped", () => {
    const column = "n INTEGER CHECK (n > 0)";
    const a = node(wider(column));
    sql(a, "INSERT INTO t VALUES ('1', 'x', 1, 7), ('2', 'y', 2, NULL)");
    apply(a, BASE, ["t.n"]);
    sql(a, "REPLACE INTO t VALUES ('1', 'new', 1)");
    apply(a, wider(column));
    expect(all(a)).toEqual([
      ["1", "new", 1n, 7n],
      ["2", "y", 2n, null],
    ]);
    expect(() => sql(a, "UPDATE t SET n = -1")).toThrow(AppError);
    apply(a, BASE, ["t.n"]);
    commit(a, { kind: "rows", rows: [a.schemas.buildDropWrite(["t.n"])] });
    while (a.maintain(1));
    apply(a, wider(column));
    expect(all(nodes.reopened(a))).toEqual([
      ["1", "new", 1n, null],
      ["2", "y", 2n, null],
    ]);
  });
});

test("names with a comma or a point can be hidden, but not dropped", () => {
  const a = node(
    `${BASE} CREATE TABLE "t.a" (id TEXT NOT NULL PRIMARY KEY); CREATE TABLE "t,m" (id TEXT NOT NULL PRIMARY KEY, "x.y" TEXT);`,
  );
  sql(a, "INSERT INTO t VALUES ('1', 'kept', 5)");
  apply(a, BASE, ["t.a", "t,m"]);
  for (const name of ["t.a", "t,m"]) {
    expect(() => a.schemas.buildDropWrite([name])).toThrow(
      expect.objectContaining({ code: "bad-request", message: expect.stringContaining("cannot be dropped") }),
    );
  }
  expect(all(a)).toEqual([["1", "kept", 5n]]);
});

test("tables and columns with names of the maximum length reach a peer", () => {
  const [table, column] = ["é".repeat(512), "c".repeat(1024)];
  const schema = `CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY); CREATE TABLE ${table} (id TEXT NOT NULL PRIMARY KEY, ${column} TEXT);`;
  const [a, b] = [node(schema), node(schema)];
  b.apply([sql(a, `INSERT INTO ${table} VALUES ('1', 'x')`)]);
  expect([b.quarantinedCount(), b.digest()]).toEqual([0, a.digest()]);
  const again = nodes.reopened(a);
  b.apply(again.extract(again.origin, Ranges.of(1, 1), 1 << 20).changes);
  expect(b.digest()).toBe(again.digest());
});

test.each([
  [
    "an app that is generated",
    "-- @app g\nCREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, v TEXT, g TEXT AS (v));",
    "@app names g",
  ],
  [
    "a table's name that no change could carry",
    `CREATE TABLE ${"é".repeat(513)} (id TEXT NOT NULL PRIMARY KEY);`,
    "1026 bytes",
  ],
  ["a column's", `CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, ${"v".repeat(1025)} TEXT);`, "1025 bytes"],
])("refuses %s, whether applied or shipped", (_, text, reason) => {
  const refused = expect.objectContaining({
    code: "schema-invalid",
    message: expect.stringContaining(reason),
  }) as Error;
  const a = node(BASE);
  expect(() => a.schemas.plan(`${BASE}\n${text}`)).toThrow(refused);
  expect(() => openTestDatabase(nodes.newPath(), 9, text)).toThrow(refused);
});

test("drops tables with their hidden columns, and readers see the rest all the while", () => {
  const [u, v] = ["CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY", "CREATE TABLE v (id TEXT NOT NULL PRIMARY KEY"];
  const a = node(`${BASE} ${u}, n INTEGER); ${v}, n INTEGER);`);
  sql(
    a,
    "INSERT INTO t VALUES ('1', 'x', 1)",
    "INSERT INTO u VALUES ('1', 1), ('2', 2)",
    "INSERT INTO v VALUES ('1', 1)",
  );
  apply(a, `${BASE} ${u}); ${v});`, ["u.n", "v.n"]);
  apply(a, BASE, ["u", "v"]);
  commit(a, { kind: "rows", rows: [a.schemas.buildDropWrite(["u", "u.n", "v", "v.n"])] });
  const read = (): string[] => {
    const { changes } = a.snapshot(undefined, 1 << 20);
    return changes.flatMap(({ body, hlc }) => decodeBody(body, hlc, 100).map(({ table }) => table));
  };
  do expect(read()).toContain("t");
  while (a.maintain(1));
  const [versions, drops] = [3, 4];
  expect(read()).toEqual([...Array.from({ length: versions + drops }, () => "_patina_schemas"), "t"]);
  expect(a.comparableDigest()).toBeDefined();
});

test("rows written while a column is being erased do not keep its values", () => {
  const a = node(wider("n INTEGER"));
  sql(a, "INSERT INTO t VALUES ('1', 'x', 1, 1), ('2', 'y', 2, 2), ('3', 'z', 3, 3)");
  apply(a, BASE, ["t.n"]);
  commit(a, { kind: "rows", rows: [a.schemas.buildDropWrite(["t.n"])] });
  sql(a, "UPDATE t SET a = 'w' WHERE id = '1'", "UPDATE t SET id = '4' WHERE id = '3'");
  apply(a, wider("n TEXT"));
  commit(a, { kind: "rows", rows: [{ table: "t", values: { id: "2", a: "w" } }] });
  while (a.maintain(1));
  expect(a.read("SELECT a, n FROM t ORDER BY id")).toEqual([
    ["w", null],
    ["w", null],
    ["z", null],
  ]);
  expect(a.read("SELECT * FROM _patina_extras")).toEqual([]);
});

test("a dropped table leaves no hidden columns to a new table of its name", () => {
  const [u, other] = [
    "CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);",
    "CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, n TEXT);",
  ];
  const a = node(`${BASE} ${other}`);
  apply(a, `${BASE} ${u}`, ["u.n"]);
  apply(a, BASE, ["u"]);
  commit(a, { kind: "rows", rows: [a.schemas.buildDropWrite(["u"])] });
  while (a.maintain(1));
  apply(a, `${BASE} ${u}`);
  sql(a, "INSERT INTO u VALUES ('1')");
  apply(a, `${BASE} ${other}`);
  expect(a.read("SELECT * FROM u")).toEqual([["1", null]]);
});
