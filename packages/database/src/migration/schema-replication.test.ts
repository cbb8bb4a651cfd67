/** A schema that is applied once is adopted everywhere, rewrites no row, and loses no value in any mix of schemas. */
import { afterAll, afterEach, describe, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { ScratchNodes } from "../testing/scratch-database.ts";

const WALL = 1_790_000_000_000;
const BASE = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT NOT NULL DEFAULT '');";
const WIDER =
  "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT NOT NULL DEFAULT '', zone TEXT DEFAULT 'z', n INTEGER);";
const nodes = new ScratchNodes("schema");
const node = (schemaSql = BASE): ReplicatedDatabase => nodes.open(schemaSql);
const reopened = (database: ReplicatedDatabase, schemaSql?: string): ReplicatedDatabase =>
  nodes.reopened(database, schemaSql);

afterEach(() => nodes.end());
afterAll(() => nodes.remove());
import { sql, put, apply, pull, all, codeOf } from "../testing/schema-steps.ts";

describe("an additive schema", () => {
  test("is applied at one member, adopted by the others, and touches no row", () => {
    const [a, b] = [node(), node()];
    const row = sql(a, "INSERT INTO t VALUES ('1', 'x')");
    b.apply([row]);
    const before = a.tableDigests()["t"];
    const change = apply(a, WIDER);
    expect(all(a)).toEqual([["1", "x", "z", null]]);
    expect(a.tableDigests()["t"]).toBe(before);
    expect(change.body.length).toBeLessThan(WIDER.length + 200); // The change has the schema's text and no rows.
    expect(b.apply([change]).rows.map(({ table }) => table)).toEqual(["_patina_schemas"]);
    expect(all(b)).toEqual(all(a));
    expect([b.digest(), b.schemas.current().hash, b.schemas.current().history[0]?.version]).toEqual([
      a.digest(),
      a.schemas.current().hash,
      1,
    ]);
    b.apply([sql(a, "UPDATE t SET n = 5 WHERE id = '1'")]);
    expect(all(reopened(b))).toEqual([["1", "x", "z", 5n]]);
  });

  test("creates no version if it changes nothing, and is refused if it is invalid", () => {
    const a = node();
    apply(a, WIDER);
    expect(a.schemas.plan(`${WIDER}\n-- a remark`).write).toBeUndefined();
    expect(codeOf(() => a.schemas.plan("CREATE TABLE"))).toBe("schema-invalid");
    expect(codeOf(() => a.schemas.plan(WIDER.replace("n INTEGER", "n TEXT")))).toBe("schema-destructive");
    expect(codeOf(() => a.schemas.plan(BASE))).toBe("schema-destructive");
    expect(codeOf(() => a.schemas.plan(WIDER, ["t.a"]))).toBe("bad-request");
    expect(
      a.schemas.plan(`${WIDER} CREATE INDEX by_n ON t (n); CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);`).plan,
    ).toEqual({ adds: ["table u", "index by_n"], removes: [], discards: [], conflicts: [], warnings: [], apps: [] });
  });

  test.each([
    ["index extra", "CREATE INDEX extra ON t (n);"],
    ["view extra", "CREATE VIEW extra AS SELECT n FROM t;"],
  ])("that only removes the %s is a new version, and needs no confirmation", (name, statement) => {
    const [a, b] = [node(), node()];
    b.apply([apply(a, WIDER + statement)]);
    expect(a.schemas.plan(WIDER)).toMatchObject({ version: 2, plan: { removes: [], discards: [name] } });
    b.apply([apply(a, WIDER)]);
    for (const member of [a, b]) expect(member.read("SELECT 1 FROM sqlite_schema WHERE name = 'extra'")).toEqual([]);
  });

  test("that ships with a newer program is adopted unless the cluster has applied another", () => {
    const a = node();
    sql(a, "INSERT INTO t (id) VALUES ('1')");
    const upgraded = reopened(a, WIDER);
    expect(all(upgraded)).toEqual([["1", "", "z", null]]);
    apply(upgraded, `${WIDER} CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);`);
    expect(reopened(upgraded).columns("u")).toEqual(["id"]);
  });
});

describe("rows of a schema that has not arrived yet", () => {
  test("are kept through restarts, sent to peers, and shown when the schema arrives", () => {
    const [a, b, c] = [node(), node(), node()];
    const schema = apply(a, `${WIDER} CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, v INTEGER);`);
    const rows = [
      sql(a, "INSERT INTO t VALUES ('1', 'x', 'ams', 7), ('2', 'y', 'z', NULL)"),
      sql(a, "INSERT INTO u VALUES ('k', 1), ('gone', 2)"),
      sql(a, "DELETE FROM u WHERE id = 'gone'"),
    ];
    for (const change of rows) expect(b.apply([change]).quarantined).toEqual([]); // The schema itself has not arrived.
    expect(all(b)).toEqual([
      ["1", "x"],
      ["2", "y"],
    ]);
    expect(b.tableDigests()["u"]).toBe(a.tableDigests()["u"]);
    const again = reopened(b);
    pull(c, again);
    c.apply([schema]);
    again.apply([schema]);
    for (const database of [again, c]) {
      expect([all(database), all(database, "u")]).toEqual([all(a), all(a, "u")]);
      expect(database.digest()).toBe(a.digest());
    }
  });

  test("keep unknown values after a local write, and nothing after a delete", () => {
    const [a, b] = [node(), node()];
    const schema = apply(a, WIDER);
    b.apply([sql(a, "INSERT INTO t VALUES ('1', 'x', 'ams', 7), ('2', 'y', 'fra', 8)")]);
    const touched = [sql(b, "UPDATE t SET a = 'b' WHERE id = '1'"), sql(b, "DELETE FROM t WHERE id = '2'")];
    for (const change of [...touched, put(b, { id: "1", a: "c" })]) a.apply([change]);
    b.apply([schema]);
    expect(all(a)).toEqual([["1", "c", "ams", 7n]]);
    expect(all(b)).toEqual(all(a));
    expect(b.digest()).toBe(a.digest());
  });
});

describe("two schemas applied at the same time", () => {
  const text = `${BASE.slice(0, -2)}, x TEXT);`;
  const number = `${BASE.slice(0, -2)}, x INTEGER, y TEXT);`;

  test("resolve to one everywhere, without losing values written under the other", () => {
    const [a, b, c] = [node(), node(), node()];
    const schemas = [apply(a, text), apply(b, number)]; // The second has the greater stamp.
    const rows = [
      sql(a, "INSERT INTO t VALUES ('1', 'a', 'word'), ('2', 'a', '5')"),
      sql(b, "INSERT INTO t VALUES ('3', 'b', 6, 'why')"),
    ];
    for (const database of [a, b, c]) {
      const mine = [...schemas, ...rows].filter(({ origin }) => origin !== database.origin);
      for (const change of database === c ? mine.toReversed() : mine) database.apply([change]);
    }
    for (const database of [a, b, c]) {
      expect(database.schemas.current().history.map(({ version, author }) => [version, author])).toEqual([
        [1, b.origin.slice(0, 32)],
      ]);
      expect(database.digest()).toBe(b.digest());
      expect(database.quarantinedCount()).toBe(0);
      expect(all(database)).toEqual(all(b));
    }
    expect(all(c)).toEqual([
      ["1", "a", "word", null],
      ["2", "a", null, null],
      ["3", "b", 6n, "why"],
    ]);
    const write = sql(c, "UPDATE t SET x = 9 WHERE id = '2'");
    for (const database of [a, b]) database.apply([write]);
    for (const database of [a, b, c])
      expect([all(database)[1], database.digest()]).toEqual([["2", "a", 9n, null], a.digest()]);
  });

  test("show the winner's rows and keep the loser's, if both created a table with different keys", () => {
    const [a, b] = [node(), node()];
    const wins = `${BASE} CREATE TABLE u (k INTEGER NOT NULL, l TEXT NOT NULL, PRIMARY KEY (k, l));`;
    const first = apply(a, `${BASE} CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);`);
    const second = apply(b, wins);
    const [own, other] = [sql(a, "INSERT INTO u VALUES ('lost')"), sql(b, "INSERT INTO u VALUES (1, 'kept')")];
    for (const change of [second, other]) a.apply([change]);
    for (const change of [first, own]) b.apply([change]);
    expect(all(a, "u")).toEqual([[1n, "kept"]]);
    expect([all(b, "u"), b.digest()]).toEqual([all(a, "u"), a.digest()]);
    expect(all(reopened(a), "u")).toEqual([[1n, "kept"]]);
  });
});

test("rows of a table that has another key here cause no ownership conflict", () => {
  const [a, b] = [node(), node()];
  const owned = (columns: string): string =>
    `${BASE}\n-- @owner worker\nCREATE TABLE u (${columns}, worker TEXT, x TEXT`;
  const schema = apply(a, `${owned("id TEXT NOT NULL PRIMARY KEY")});`);
  apply(b, `${owned("k INTEGER NOT NULL, l TEXT NOT NULL")}, PRIMARY KEY (k, l));`); // Has the greater stamp.
  const insert = sql(a, "INSERT INTO u VALUES ('1', ?, 'old')", a.owners.self.worker);
  const update = sql(a, "UPDATE u SET x = 'new' WHERE id = '1'");
  expect([schema, insert, update].flatMap((change) => b.apply([change]).conflicts)).toEqual([]);
  expect(b.owners.conflicts()).toEqual({ doubtful: [], fenced: [] });
});

test("schema files written for Corrosion load unchanged", () => {
  const database = node(`
    CREATE TABLE consul_services (
        node TEXT NOT NULL,
        id TEXT NOT NULL,
        name TEXT NOT NULL DEFAULT '',
        tags TEXT NOT NULL DEFAULT '[]',
        meta TEXT NOT NULL DEFAULT '{}',
        port INTEGER NOT NULL DEFAULT 0,
        address TEXT NOT NULL DEFAULT "",
        updated_at INTEGER NOT NULL DEFAULT 0,
        app_id INTEGER AS (CAST(JSON_EXTRACT(meta, '$.app_id') AS INTEGER)),
        instance_id TEXT AS (COALESCE(JSON_EXTRACT(meta, '$.machine_id'), SUBSTR(JSON_EXTRACT(meta, '$.alloc_id'), 1, 8))),
        PRIMARY KEY (node, id)
    ) WITHOUT ROWID;
    CREATE INDEX consul_services_app_id ON consul_services (app_id);
    CREATE TABLE kv (k BLOB NOT NULL PRIMARY KEY, v ANY, n INTEGER CHECK (n IS NULL OR n >= 0), j TEXT CHECK (json_valid(j)));
    CREATE TABLE strict_kv (k TEXT PRIMARY KEY NOT NULL, v ANY) STRICT;`);
  sql(
    database,
    "INSERT INTO consul_services (node, id, meta) VALUES ('n', 'i', ?)",
    '{"app_id": 5, "machine_id": "m"}',
  );
  expect(database.read("SELECT app_id, instance_id FROM consul_services WHERE app_id = 5")).toEqual([[5n, "m"]]);
  sql(database, "INSERT INTO kv VALUES (x'01', '5', 1, '{}')");
  const [put] = database.commit(
    [
      {
        kind: "rows",
        rows: [
          { table: "kv", values: { k: new Uint8Array([2]), v: "6" } },
          { table: "strict_kv", values: { k: "s", v: "6" } },
        ],
      },
    ],
    WALL,
  );
  expect(put?.ok).toBe(true);
  expect(database.read("SELECT v FROM kv ORDER BY k")).toEqual([[5n], [6n]]);
  expect(database.read("SELECT v FROM strict_kv")).toEqual([["6"]]);
  expect(codeOf(() => sql(database, "INSERT INTO kv (k, n) VALUES (x'03', -1)"))).toBe("sql-error");
});
