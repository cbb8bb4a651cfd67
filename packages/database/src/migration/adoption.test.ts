/** Schemas that pass the engine's rules but not SQLite: refused where they are applied, harmless where they arrive. */
import { afterAll, expect, test } from "vitest";
import { Ranges, type Write } from "@patina/base";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { schemaWrite } from "../tables/schema-history.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";

const FIRST =
  "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a INTEGER NOT NULL DEFAULT 1, b INTEGER NOT NULL DEFAULT 2);";
const table = (more: string): string => FIRST.replace(");", `, ${more});`);
const scratch = new Scratch("adoption");
afterAll(() => scratch.remove());

const put = (values: Record<string, string | number>): Write => ({ kind: "rows", rows: [{ table: "t", values }] });

function write(database: ReplicatedDatabase, ...writes: Write[]): void {
  for (const outcome of database.commit(writes, 1_790_000_000_000)) if (!outcome.ok) throw outcome.error;
}

/** Applies a schema without a trial, like a member with other rows. */
function apply(database: ReplicatedDatabase, sql: string, ignored: string[] = []): void {
  const { write: row } = database.schemas.plan(sql, ignored);
  if (row === undefined) throw new Error("nothing to apply");
  write(database, { kind: "rows", rows: [row] });
}

function send(from: ReplicatedDatabase, to: ReplicatedDatabase): void {
  for (const [origin, { head }] of from.holdings()) {
    const had = to.holdings().get(origin)?.head ?? 0;
    const { changes, empty } = from.extract(origin, Ranges.of(had + 1, head), Infinity);
    to.apply(changes, [{ origin, versions: empty }], from.dependencies());
  }
}

test.each<[what: string, sql: string, ignored?: string[]]>([
  ["a stored column that is generated", table("c INTEGER AS (a + b) STORED")],
  ["a column that may not be null and is", table("c TEXT NOT NULL DEFAULT NULL")],
  ["a default that is no constant", table("c INTEGER NOT NULL DEFAULT (1 + 1)")],
  ["a check that the rows fail", table("c INTEGER NOT NULL DEFAULT 0 CHECK (a > 10)")],
  ["a default that SQLite gives to new rows in another form", table("c TEXT DEFAULT 1.10")],
  ["such a default with an exponent", table("c TEXT DEFAULT -1e2")],
  ["such a default with a space after its sign", table("c TEXT DEFAULT - 1.10")],
  ["such a default beyond the range of integers", table("c TEXT DEFAULT 9223372036854775808")],
  ["a table by the same name in another case", FIRST.replace("TABLE t", "TABLE T"), ["t"]],
  ["a column by the same name in another case", FIRST.replace(" a INTEGER", " A INTEGER"), ["t.a"]],
])("refuses %s if there are rows, and changes nothing", (_, sql, ignored = []) => {
  const path = scratch.newPath();
  const database = openTestDatabase(path, 1, FIRST);
  write(database, put({ id: "k", a: 5 }));
  expect(() => database.schemas.plan(sql, ignored)).toThrow(expect.objectContaining({ code: "schema-invalid" }));
  write(database, put({ id: "l", a: 6 }), {
    kind: "statements",
    statements: [{ sql: "UPDATE t SET a = 7", params: [] }],
  });
  database.close();
  const again = openTestDatabase(path, 1, FIRST);
  expect(again.read("SELECT id, a FROM t ORDER BY id")).toEqual([
    ["k", 7n],
    ["l", 7n],
  ]);
  expect(again.schemas.migrationError).toBeUndefined();
  again.close();
});

test("a new column with the default -0.0 gives existing rows a zero, which matches their hashes", () => {
  const first = openTestDatabase(scratch.newPath(), 1, FIRST);
  const joiner = openTestDatabase(scratch.newPath(), 2, FIRST);
  write(first, put({ id: "k" }));
  apply(first, table("c INTEGER DEFAULT -0.0, d REAL DEFAULT -0.0, u DEFAULT -0.0"));
  send(first, joiner);
  for (const database of [first, joiner]) expect(database.read("SELECT c, d, u FROM t")).toEqual([[0n, 0, 0]]);
  expect(joiner.digest()).toBe(first.digest());
  for (const database of [first, joiner]) database.close();
});

test("keeps the old schema if the rows violate the new one, also after a restart, until a later schema fits", () => {
  const path = scratch.newPath();
  const [empty, full] = [openTestDatabase(scratch.newPath(), 1, FIRST), openTestDatabase(path, 2, FIRST)];
  write(full, put({ id: "k" }));
  apply(empty, table("c INTEGER NOT NULL DEFAULT (1 + 1)")); // This member has no rows yet.
  send(empty, full);
  expect(full.schemas.migrationError).toMatchObject({ code: "schema-invalid" });
  write(full, put({ id: "l" }), { kind: "statements", statements: [{ sql: "UPDATE t SET a = 7", params: [] }] });
  full.close();
  const again = openTestDatabase(path, 2, FIRST);
  expect(again.schemas.migrationError).toMatchObject({ code: "schema-invalid" });
  expect(again.columns("t")).toEqual(["id", "a", "b"]);
  write(again, put({ id: "m" }));
  send(again, empty);
  const { write: row } = empty.schemas.plan(FIRST, ["t.c"]);
  write(empty, { kind: "rows", rows: row === undefined ? [] : [row] });
  send(empty, again);
  expect(again.schemas.migrationError).toBeUndefined();
  expect(again.digest()).toBe(empty.digest());
  for (const database of [again, empty]) database.close();
});

test("keeps a dropped table while the schema that hides it cannot be adopted", () => {
  const [path, other] = [scratch.newPath(), "CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);"];
  const [empty, full] = [
    openTestDatabase(scratch.newPath(), 1, FIRST + other),
    openTestDatabase(path, 2, FIRST + other),
  ];
  write(full, put({ id: "k" }), { kind: "rows", rows: [{ table: "u", values: { id: "k" } }] });
  apply(empty, table("c INTEGER NOT NULL DEFAULT (1 + 1)"), ["u"]);
  write(empty, { kind: "rows", rows: [empty.schemas.buildDropWrite(["u"])] });
  send(empty, full);
  while (full.maintain(9));
  expect(full.comparableDigest()).toBeUndefined();
  full.close();
  const again = openTestDatabase(path, 2, FIRST);
  expect(again.read("SELECT * FROM u")).toEqual([["k"]]);
  send(again, empty);
  apply(empty, FIRST, ["t.c"]);
  send(empty, again);
  for (const database of [again, empty]) while (database.maintain(9));
  expect(again.comparableDigest()).toBe(empty.comparableDigest());
  for (const database of [again, empty]) database.close();
});

test("a trial leaves the rows of unknown tables where they are", () => {
  const database = openTestDatabase(scratch.newPath(), 1, FIRST);
  const newer = openTestDatabase(scratch.newPath(), 2, FIRST);
  apply(newer, table("c TEXT NOT NULL DEFAULT ''"));
  write(newer, put({ id: "k", c: "new" }));
  const { changes } = newer.extract(newer.origin, Ranges.of(2, 2), Infinity);
  database.apply(changes);
  database.schemas.plan(table("c TEXT NOT NULL DEFAULT '', d TEXT"));
  write(database, put({ id: "k", a: 9 }));
  write(database, put({ id: "k", a: 1 }));
  apply(database, table("c TEXT NOT NULL DEFAULT ''"));
  expect(database.read("SELECT c FROM t")).toEqual([["new"]]);
  for (const each of [database, newer]) each.close();
});

test("holds a schema version that this release cannot read, and goes on", () => {
  const path = scratch.newPath();
  const database = openTestDatabase(path, 1, FIRST);
  write(database, put({ id: "k" }), {
    kind: "rows",
    rows: [schemaWrite({ version: 1, sql: "CREATE TABULATION t", author: "a".repeat(32), dropped: [] })],
  });
  expect(database.schemas.migrationError).toMatchObject({ code: "schema-invalid" });
  write(database, put({ id: "l" }));
  database.close();
  const again = openTestDatabase(path, 1, FIRST);
  expect([again.schemas.migrationError?.code, again.read("SELECT count(*) FROM t")]).toEqual([
    "schema-invalid",
    [[2n]],
  ]);
  again.close();
});
