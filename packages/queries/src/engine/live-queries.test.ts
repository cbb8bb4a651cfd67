/** Live queries over a real store: a client that applies all changes must have exactly the query's current result. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { deserialize } from "node:v8";
import { type ChangedRow, must, type SqlValue } from "@patina/base";
import { Database } from "@patina/sqlite";
import { bindable } from "@patina/database/threads";
import { afterAll, afterEach, beforeEach, describe, expect, test } from "vitest";
import type { LiveQueriesLimits } from "./limits.ts";
import type { LiveParams } from "./live-parameters.ts";
import type { LiveView } from "./live-view.ts";
import { resultOf } from "../testing/follower.ts";
import { commit, LocalQueries, openStore } from "../testing/local-queries.ts";

const SCHEMA = `
CREATE TABLE machines (
  id TEXT NOT NULL PRIMARY KEY,
  app TEXT NOT NULL DEFAULT '',
  state TEXT NOT NULL DEFAULT 'created',
  cpus INTEGER NOT NULL DEFAULT 1,
  note
);
CREATE TABLE "net ports" (
  host TEXT NOT NULL,
  port INTEGER NOT NULL,
  open INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (port, host)
);
CREATE TABLE labels (name TEXT NOT NULL PRIMARY KEY, value TEXT);
CREATE TABLE names (name TEXT COLLATE NOCASE NOT NULL, kind TEXT, PRIMARY KEY (name COLLATE BINARY));
CREATE VIEW busy AS SELECT id FROM machines WHERE cpus > 1;
`;

const dir = mkdtempSync(join(tmpdir(), "patina-live-"));
const path = join(dir, "state.db");
const database = openStore(path, SCHEMA);
const db = new Database(path, { readonly: true });
let local = new LocalQueries(path);

function start(limits: Partial<LiveQueriesLimits> = {}): void {
  local.close();
  local = new LocalQueries(path, limits);
}

beforeEach(() => start());
afterEach(() => {
  for (const table of ["machines", '"net ports"', "labels", "names"]) write(`DELETE FROM ${table}`);
});
afterAll(() => {
  for (const part of [local, db, database]) part.close();
  rmSync(dir, { recursive: true, force: true });
});

function write(sql: string, ...params: SqlValue[]): readonly ChangedRow[] {
  return commit(database, { sql, params }).rows;
}

type Change = readonly [kind: string, rowId: number, cells: unknown[], changeId: number];

async function reported(rows: readonly ChangedRow[]): Promise<Change[]> {
  local.report(rows);
  await local.settle();
  return local.lines.splice(0).map((line) => (JSON.parse(line) as { change: Change }).change);
}

/** The changes that a write causes. */
async function after(sql: string, ...params: SqlValue[]): Promise<Change[]> {
  return reported(write(sql, ...params));
}

async function viewOf(id: string): Promise<LiveView> {
  return local.live.join(id, false, (view) => view);
}

/** The result of running the query now. */
function answer(sql: string, params: LiveParams = []): string[] {
  return resultOf(
    db
      .prepare(sql)
      .raw()
      .safeIntegers()
      .all(...bindable({ sql, params })) as SqlValue[][],
  );
}

describe("a client", () => {
  test("receives the current rows, then each insert, update and delete with the row's own number", async () => {
    write("INSERT INTO machines (id, state) VALUES ('a', 'started'), ('b', 'stopped')");
    const { id } = await local.follow("SELECT id, state AS s FROM machines");
    const { rows, columns, changeId } = await viewOf(id);
    expect(rows().map(({ rowId, cells }) => [rowId, cells])).toEqual([
      [1, '["a","started"]'],
      [2, '["b","stopped"]'],
    ]);
    expect({ columns, changeId }).toEqual({ columns: ["id", "s"], changeId: 0 });
    expect(await after("INSERT INTO machines (id) VALUES ('c')")).toEqual([["insert", 3, ["c", "created"], 1]]);
    expect(await after("UPDATE machines SET state = 'failed' WHERE id = 'a'")).toEqual([
      ["update", 1, ["a", "failed"], 2],
    ]);
    expect(await after("DELETE FROM machines WHERE id = 'a'")).toEqual([["delete", 1, ["a", "failed"], 3]]);
    expect(await after("INSERT INTO machines (id) VALUES ('a')")).toEqual([["insert", 4, ["a", "created"], 4]]);
  });

  test("receives nothing for changes outside the query's columns or WHERE, or for a key reported twice", async () => {
    write("INSERT INTO machines (id) VALUES ('a')");
    await local.follow("SELECT id, state FROM machines WHERE cpus < 10");
    expect(await after("UPDATE machines SET note = 'x', cpus = 2")).toEqual([]);
    const keys = write("UPDATE machines SET state = 'started'");
    expect(await reported(keys)).toHaveLength(1);
    expect(await reported(keys)).toEqual([]);
    expect(await after("INSERT INTO machines (id, cpus) VALUES ('big', 64)")).toEqual([]);
    expect(await after("DELETE FROM machines WHERE id = 'big'")).toEqual([]);
    expect(await after("INSERT INTO labels VALUES ('x', 'y')")).toEqual([]);
  });

  test("receives an insert for a row that moves into the WHERE, and a delete for one that moves out", async () => {
    write("INSERT INTO machines (id, cpus) VALUES ('a', 1)");
    await local.follow("SELECT id FROM machines WHERE cpus > 1");
    expect(await after("UPDATE machines SET cpus = 2")).toEqual([["insert", 1, ["a"], 1]]);
    expect(await after("UPDATE machines SET cpus = 1")).toEqual([["delete", 1, ["a"], 2]]);
  });

  test("receives cells as JSON: safe integers as numbers, larger ones as text, blobs as arrays", async () => {
    await local.follow("SELECT note FROM machines");
    write("INSERT INTO machines (id) VALUES ('a')");
    const cellsOf = async (value: SqlValue): Promise<unknown> =>
      (await after("UPDATE machines SET note = ?", value))[0]?.[2][0];
    expect(await cellsOf(2n ** 53n - 1n)).toBe(2 ** 53 - 1);
    expect(await cellsOf(2n ** 53n)).toBe("9007199254740992");
    expect(await cellsOf(new Uint8Array([1, 255]))).toEqual([1, 255]);
    expect(await cellsOf(1.5)).toBe(1.5);
    expect(await cellsOf(null)).toBe(null);
    expect(await cellsOf('"\n')).toBe('"\n');
  });
});

describe("queries that can be kept live", () => {
  const followed: readonly (readonly [string, LiveParams])[] = [
    ["SELECT * FROM machines", []],
    ["select m.* from Machines as m where m.app = 'x';", []],
    ["SELECT id AS app, app AS id FROM machines WHERE id <> 'a'", []],
    ["SELECT upper(state) || '!' , max(cpus, 2), CAST(cpus AS VARCHAR(9)) FROM machines m -- all of them", []],
    ["SELECT id FROM [machines]", []],
    ["SELECT id, cpus * 2 AS twice FROM machines WHERE twice = 4", []],
    ["SELECT cpus % 2 AS app, count(*) FROM machines GROUP BY app", []],
    ["SELECT CAST(unhex('f' || cpus) AS TEXT), count(*) FROM machines GROUP BY 1", []],
    ["SELECT * FROM busy", []],
    ["SELECT id FROM machines WHERE app = ? AND cpus IN (?, ?)", ["x", 1n, 2n]],
    ["SELECT id, ?2 FROM machines WHERE app = ?1 OR app = ?2", ["x", "y"]],
    ["SELECT id, :n + cpus FROM machines WHERE app = @app OR state = $state", { n: 1n, app: "x", state: "started" }],
    ["SELECT id FROM machines WHERE app = :app AND cpus > ?", ["x", 1n]],
    ["SELECT id FROM machines WHERE app = 'x' OR app = 'y'", []],
    ["SELECT id FROM machines WHERE note IS NOT DISTINCT FROM app OR note IS NULL /* trailing", []],
    [
      "SELECT cpus IS DISTINCT FROM 1 FROM machines WHERE CASE WHEN cpus BETWEEN 1 AND 2 THEN (app) ELSE 0 END = 'x'",
      [],
    ],
    ["SELECT 'SELECT ; --', id FROM machines WHERE state LIKE 's%' AND NOT (state LIKE '%ing')", []],
  ];
  test.each(followed)("%s", async (sql, params) => {
    write("INSERT INTO machines (id, app, cpus) VALUES ('a', 'x', 1), ('b', 'y', 2), ('p1', 'x', 3), ('k0', 'z', 1)");
    const client = await local.follow(sql, params);
    const statements = [
      "UPDATE machines SET app = 'x', state = 'started' WHERE id IN ('b', 'k0')",
      "INSERT INTO machines (id, app, cpus, note) VALUES ('c', 'x', 2, 'x'), ('d', 'y', 1, 'n')",
      "UPDATE machines SET app = 'y', cpus = cpus + 1",
      "DELETE FROM machines WHERE id = 'a'",
      "UPDATE machines SET id = 'e', app = 'x' WHERE id = 'c'",
    ];
    for (const statement of statements) {
      await after(statement);
      expect(client.rows()).toEqual(answer(sql, params));
    }
  });

  test("composite keys, in key order, whatever the select list is", async () => {
    write(`INSERT INTO "net ports" (host, port) VALUES ('h', 1), ('h', 2), ('i', 1)`);
    const client = await local.follow(`SELECT open FROM "net ports" p WHERE host = 'h'`);
    await after(`UPDATE "net ports" SET open = 1 WHERE port = 1`);
    expect(client.rows()).toEqual(["[0]", "[1]"]);
    await after(`DELETE FROM "net ports" WHERE port = 2`);
    expect(client.rows()).toEqual(["[1]"]);
  });

  test("joins and groups need no second run", async () => {
    const lonely = await local.follow("SELECT id FROM machines LEFT JOIN labels ON name = app WHERE name IS NULL");
    const sums = await local.follow("SELECT value, sum(cpus) FROM machines JOIN labels ON name = app GROUP BY value");
    await after("INSERT INTO machines (id, app) VALUES ('a', 'x'), ('b', 'x'), ('c', 'y')");
    await after("INSERT INTO labels VALUES ('x', 'red'), ('y', 'red')");
    expect([lonely.rows(), sums.rows()]).toEqual([[], ['["red",3]']]);
    await after("DELETE FROM labels WHERE name = 'y'");
    expect([lonely.rows(), sums.rows(), local.runs]).toEqual([['["c"]'], ['["red",2]'], 2]);
  });

  test("a group loses a row that came and went before its key was reported", async () => {
    const client = await local.follow("SELECT app, count(*) FROM machines GROUP BY app");
    const first = write("INSERT INTO machines (id, app) VALUES ('a', 'x')");
    write("INSERT INTO machines (id, app) VALUES ('b', 'x')");
    await reported(first);
    expect(client.rows()).toEqual(['["x",2]']);
    await after("DELETE FROM machines WHERE id = 'b'");
    expect(client.rows()).toEqual(['["x",1]']);
  });

  test("a changed row of a query without keys is an update", async () => {
    write("INSERT INTO machines (id) VALUES ('a'), ('b')");
    await local.follow("SELECT * FROM (SELECT id, cpus FROM machines)");
    expect(await after("UPDATE machines SET cpus = 7 WHERE id = 'b'")).toEqual([["update", 2, ["b", 7], 1]]);
  });

  test("a later subscriber of a sorted query gets the rows in order", async () => {
    const sql = "SELECT id FROM machines ORDER BY id DESC";
    await local.follow(sql);
    await after("INSERT INTO machines (id) VALUES ('b'), ('a'), ('c')");
    expect((await local.follow(sql)).rows(true)).toEqual(['["c"]', '["b"]', '["a"]']);
  });

  test("a query whose time is up runs as a whole", async () => {
    const client = await local.follow("SELECT a.id, b.id FROM machines a, machines b");
    local.msPerReading = 10;
    await after("INSERT INTO machines (id) VALUES ('a'), ('b'), ('c')");
    expect([client.rows().length, local.runs]).toEqual([9, 2]);
  });
});

describe("many queries", () => {
  const unknown = { code: "subscription-unknown" };

  test("with the same text and parameters are one query; others are not", async () => {
    const sql = "SELECT id FROM machines WHERE app = ?";
    const first = await local.follow(sql, ["x"]);
    expect((await local.follow(sql, ["x"])).id).toBe(first.id);
    const other = await local.follow(sql, ["y"]);
    expect((await viewOf(other.id)).hash).not.toBe((await viewOf(first.id)).hash);
    await after("INSERT INTO machines (id, app) VALUES ('a', 'y')");
    expect([first.changes, other.changes]).toEqual([0, 1]);
    local.live.close(first.id);
    expect(local.live.find({ sql, params: ["x"], form: "plain" })).toBeUndefined();
    await expect(viewOf(first.id)).rejects.toMatchObject(unknown);
  });

  test.each([
    "SELECT id FROM machines WHERE state = 'created' AND app = ?",
    "SELECT count(*) FROM machines WHERE app = ?",
    "SELECT id, value FROM machines LEFT JOIN labels ON name = id WHERE app = ?",
    "SELECT id FROM machines WHERE app = ? ORDER BY cpus LIMIT 1",
  ])("do no work for the rows of the others: %s", async (sql) => {
    const workOf = async (statement: string): Promise<number> => {
      const before = local.clockReadings; // Each statement of a query reads the clock.
      expect(await after(statement)).toHaveLength(1);
      return local.clockReadings - before;
    };
    await local.follow(sql, ["0"]);
    const alone = await workOf("INSERT INTO machines (id, app) VALUES ('a', '0')");
    for (let i = 1; i < 50; i++) await local.follow(sql, [`${i}`]);
    expect(await workOf("INSERT INTO machines (id, app) VALUES ('b', '7')")).toBe(alone);
  });

  test("give a later subscriber the current rows, with the number of their latest change", async () => {
    await local.follow("SELECT id FROM machines");
    await after("INSERT INTO machines (id) VALUES ('a'), ('b')");
    await after("DELETE FROM machines WHERE id = 'a'");
    const later = await local.follow("SELECT id FROM machines");
    expect([later.rows(), later.changeId]).toEqual([['["b"]'], 3]);
  });

  test.each([{ changesKeptMax: 3 }, { keptBytesMax: 100 }, { missedBytesMax: 110 }])(
    "repeat the changes after a given one within %j",
    async (limits) => {
      start(limits);
      const { id } = await local.follow("SELECT id FROM machines");
      for (let i = 1; i <= 10; i++) await after("INSERT INTO machines (id) VALUES (?)", `m${i}`);
      const { changesAfter } = await viewOf(id);
      expect(changesAfter(7).match(/m\d+/g)).toEqual(["m8", "m9", "m10"]);
      expect(changesAfter(10)).toBe("");
      for (const from of [6, 0, 11]) expect(() => changesAfter(from)).toThrow("cannot continue");
    },
  );

  test("have limits on their number, the rows and bytes of one, and the rows of all", async () => {
    start({ queriesMax: 2, rowsMax: 3, rowsTotalMax: 5, resultBytesMax: 100 });
    write("INSERT INTO machines (id, app) VALUES ('a', 'x'), ('b', 'x'), ('c', 'x'), ('d', 'y')");
    await expect(local.follow("SELECT id FROM machines")).rejects.toMatchObject({ code: "too-many" });
    await expect(local.follow("SELECT zeroblob(99)")).rejects.toThrow("more than 100 bytes");
    const { id } = await local.follow("SELECT id FROM machines WHERE app = 'x'");
    await after("UPDATE machines SET app = 'x'");
    expect(local.ended.get(id)?.code).toBe("too-many");
    await expect(viewOf(id)).rejects.toMatchObject(unknown);

    write("DELETE FROM machines WHERE id = 'd'");
    await local.follow("SELECT id FROM machines");
    await expect(local.follow("SELECT id, app FROM machines")).rejects.toThrow("more than 2 rows");
    await local.follow("SELECT name FROM labels");
    await expect(local.follow("SELECT value FROM labels")).rejects.toThrow("2 live queries");
  });

  test.each([
    ["json_extract(note, '$.a')", "sql-error"],
    ["date(note)", "subscription-unsupported"],
  ])("do not end when %s fails on a new row", async (expression, code) => {
    const bad = await local.follow(`SELECT ${expression} FROM machines`);
    const good = await local.follow("SELECT note FROM machines");
    await after("INSERT INTO machines (id, note) VALUES ('a', 'now')");
    expect([...local.ended]).toMatchObject([[bad.id, { code }]]);
    expect(good.rows()).toEqual(['["now"]']);
  });

  test("get changes that were never reported from a whole run", async () => {
    const client = await local.follow("SELECT id FROM machines");
    const polled = await local.follow("SELECT max(head) FROM _patina_origins");
    write("INSERT INTO machines (id) VALUES ('a'), ('b'), ('c')");
    local.live.onUnknownChanges("machines");
    local.live.poll();
    await local.settle();
    expect([client.changes, polled.changes]).toEqual([3, 1]);
  });

  test("go on when the journal's disk is full", async () => {
    const client = await local.follow("SELECT note FROM machines");
    await after("INSERT INTO machines (id) VALUES ('a'), ('b')");
    local.journal.pragma("max_page_count = 1");
    await after("UPDATE machines SET note = hex(zeroblob(9000)) WHERE id = 'a'");
    expect(client.rows()).toEqual(answer("SELECT note FROM machines"));
    const { changesAfter } = await viewOf(client.id);
    expect(changesAfter(2)).toContain("update");
    expect(() => changesAfter(1)).toThrow("are gone");
  });
});

test("a schema change ends the queries whose columns it alters, and gives a changed view its new tables", async () => {
  const query = await local.follow("SELECT * FROM labels");
  const other = await local.follow("SELECT name, value FROM labels");
  const view = await local.follow("SELECT id FROM busy");
  const wider = SCHEMA.replace("value TEXT", "value TEXT, hue TEXT NOT NULL DEFAULT 'red'");
  const plan = database.schemas.plan(wider.replace("id FROM machines WHERE cpus > 1", "name AS id FROM labels"), []);
  const [outcome] = database.commit([{ kind: "rows", rows: [must(plan.write, "a write")] }], 1_790_000_000_001);
  expect(outcome?.ok).toBe(true);
  for (const name of ["a", "b"]) await after("INSERT INTO labels (name, value) VALUES (?, 'v')", name);
  expect([...local.ended]).toMatchObject([[query.id, { code: "subscription-unknown" }]]);
  expect([other.changes, view.rows()]).toEqual([2, ['["a"]', '["b"]']]);
  expect((await local.follow("SELECT * FROM labels")).rows()).toEqual(['["a","v","red"]', '["b","v","red"]']);
});

test("rows whose keys are equal only under their column's collation change separately", async () => {
  write("INSERT INTO names VALUES ('WEB', 'other'), ('web', 'app')");
  await local.follow("SELECT name FROM names WHERE kind = 'app'");
  expect(await after("INSERT INTO names VALUES ('wEB', 'app')")).toMatchObject([["insert", 2, ["wEB"], 1]]);
  expect(await after("DELETE FROM names WHERE name = 'web' COLLATE BINARY")).toMatchObject([["delete", 1, ["web"], 2]]);
});

test("2.0 stays a real after a restart, and is stored as an integer for the last release", async () => {
  const follower = await local.follow("SELECT 5 / ?", [2]);
  await local.crash();
  expect([follower.rows(), local.live.find({ sql: "SELECT 5 / ?", params: [2], form: "plain" })]).toEqual([
    ["[2.5]"],
    follower.id,
  ]);
  const definition = local.journal.prepare<[], Buffer>("SELECT definition FROM queries").pluck().get();
  expect(deserialize(must(definition, "a stored query"))).toMatchObject({ spec: { params: [2n] } });
});
