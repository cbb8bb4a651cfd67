/** Two keys are one exactly if the table's primary key says so, on every path that writes or reads a row. */
import { type Change, heldVersions, must, type SqlValue, type Write } from "@patina/base";
import { afterAll, afterEach, describe, expect, test } from "vitest";
import { copyMissingVersions } from "../copy-changes.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, ScratchNodes, scrubbed } from "../testing/scratch-database.ts";
import { TrialRunner } from "../write/trial-runner.ts";
import { encodeBody } from "./body-codec.ts";
import { keyEquals, keyOrder, keyRange } from "./key-sql.ts";
import { encodeKey } from "./row-codec.ts";
import { encodeState, NO_TABLE } from "./state-codec.ts";

const WIDE_KEY = Array.from({ length: 60 }, (_, i) => `k${i}`);
const OTHER = "CREATE TABLE other (k TEXT NOT NULL PRIMARY KEY);";
const SCHEMA = `${OTHER}
  CREATE TABLE t (k BLOB NOT NULL PRIMARY KEY, v TEXT CHECK (v <> 'refused'));
  CREATE TABLE n (k INT NOT NULL PRIMARY KEY, v TEXT) WITHOUT ROWID;
  CREATE TABLE c (k TEXT COLLATE NOCASE NOT NULL, v TEXT, PRIMARY KEY (k COLLATE BINARY));
  CREATE TABLE wide (${WIDE_KEY.map((name) => `${name} BLOB NOT NULL`).join()}, PRIMARY KEY (${WIDE_KEY.join()}));
  -- @owner worker
  CREATE TABLE owned (k BLOB NOT NULL PRIMARY KEY, worker TEXT);`;

const nodes = new ScratchNodes("equal-keys");
afterEach(() => nodes.end());
afterAll(() => nodes.remove());

let nowMs = 1000;

function commit(database: ReplicatedDatabase, write: Write): Change | undefined {
  const outcome = must(database.commit([write], (nowMs += 10))[0], "an outcome");
  if (!outcome.ok) throw outcome.error;
  return outcome.change;
}

function run(database: ReplicatedDatabase, ...texts: string[]): Change {
  const statements = texts.map((sql) => ({ sql, params: [] }));
  return must(commit(database, { kind: "statements", statements }), "a change");
}

function rowsOf(database: ReplicatedDatabase, table = "t"): SqlValue[][] {
  return database.read(`SELECT * FROM ${table} ORDER BY ${keyOrder(["k"])}`);
}

function expectEqualAfterExchange(...replicas: ReplicatedDatabase[]): void {
  for (const target of replicas) for (const source of replicas) copyMissingVersions(target, source, () => true);
  expect(new Set(replicas.map((it) => it.digest())).size).toBe(1);
}

/** A change with one row of `t` for each key, as release 0.7.0 could send it. */
function changeWith(like: Change, ...keys: SqlValue[]): Change {
  const state = encodeState(NO_TABLE, [], [["v", "a"]]);
  const rows = keys.map((key) => ({ table: "t", key: encodeKey([key]), epoch: 0, hlc: like.hlc, state }));
  return { origin: like.origin, version: like.version, hlc: like.hlc, body: encodeBody(rows, like.hlc) };
}

describe.each([
  ["t", "1", 1n, "1.0", 1],
  ["t", "1.0", 1, "1", 1n],
  ["t", "-0.0", -0, "0.0", 0],
  ["t", "0", 0n, "-0.0", -0],
  ["n", "-9223372036854775808", -(2n ** 63n), "-9223372036854775808.0", -(2 ** 63)],
])("in %s, the key %s", (table, first, firstValue, second, secondValue) => {
  const insert = `INSERT INTO ${table} VALUES (${first}, 'a')`;

  test.each([
    [[`REPLACE INTO ${table} VALUES (${second}, 'b')`]],
    [[`UPDATE ${table} SET k = ${second}, v = 'b'`]],
    [[`INSERT INTO ${table} VALUES (${second}, 'b') ON CONFLICT DO UPDATE SET k = excluded.k, v = 'b'`]],
    [[`DELETE FROM ${table}`, `INSERT INTO ${table} VALUES (${second}, 'b')`]],
    [[`INSERT INTO ${table} VALUES (7, 'b')`, `UPDATE OR REPLACE ${table} SET k = ${second} WHERE k = 7`]],
  ])("keeps its spelling through %s, in one transaction or several", (texts) => {
    const [a, b, peer] = [nodes.open(SCHEMA), nodes.open(SCHEMA), nodes.open(SCHEMA)];
    b.apply([run(a, insert)]);
    run(a, ...texts);
    for (const sql of texts) run(b, sql);
    expect([rowsOf(a, table), rowsOf(b, table)]).toEqual([[[firstValue, "b"]], [[firstValue, "b"]]]);
    expectEqualAfterExchange(a, b, peer);
  });

  test("keeps its spelling through objects", () => {
    const a = nodes.open(SCHEMA);
    const put = (k: SqlValue, v: string) => ({ table, values: { k, v } });
    commit(a, { kind: "rows", rows: [put(secondValue, "x"), put(firstValue, "a")] });
    expect(a.readObject(table, { k: secondValue })?.values).toEqual({ k: firstValue, v: "a" });
    commit(a, { kind: "rows", rows: [{ table, values: { k: secondValue }, deleted: true }] });
    commit(a, { kind: "rows", rows: [put(secondValue, "b")] });
    expect(rowsOf(a, table)).toEqual([[firstValue, "b"]]);
  });

  test("takes the spelling of a later, concurrent insert, and readers are told of both", () => {
    const [a, b] = [nodes.open(SCHEMA), nodes.open(SCHEMA)];
    run(a, insert);
    const { rows } = a.apply([run(b, `INSERT INTO ${table} VALUES (${second}, 'b')`)]);
    expect(rows).toMatchObject([
      { kind: "delete", key: [firstValue] },
      { kind: "upsert", key: [secondValue] },
    ]);
    expectEqualAfterExchange(a, b);
    expect(rowsOf(a, table)).toEqual([[secondValue, "b"]]);
  });

  test.each([SCHEMA, OTHER])("stays deleted if the deletion overtakes the insert (schema %#)", (schema) => {
    const [a, b, peer] = [nodes.open(SCHEMA), nodes.open(SCHEMA), nodes.open(schema)];
    const older = run(a, insert);
    peer.apply([run(b, `INSERT INTO ${table} VALUES (${second}, 'b')`), run(b, `DELETE FROM ${table}`), older]);
    expect(rowsOf(nodes.reopened(peer, SCHEMA), table)).toEqual([]);
  });
});

test("numbers that only round to each other are different keys", () => {
  const [a, b] = [nodes.open(SCHEMA), nodes.open(SCHEMA)];
  run(a, "INSERT INTO t (k) VALUES (9007199254740993), (9223372036854775807)");
  run(a, "DELETE FROM t");
  run(b, "INSERT INTO t (k) VALUES (9007199254740992.0), (9223372036854775808.0), ('1'), (1)");
  run(a, "INSERT INTO t (k) VALUES (9007199254740992.0), (9223372036854775808.0)");
  expectEqualAfterExchange(a, b);
  expect(rowsOf(a).map(([k]) => k)).toEqual([1n, 2 ** 53, 2 ** 63, "1"]);
});

test("a key of 60 numbers finds its tombstone without trying every spelling", () => {
  const a = nodes.open(SCHEMA);
  run(a, `INSERT INTO wide VALUES (${WIDE_KEY.map((_, i) => (i % 2 === 0 ? "0" : "0.0")).join()})`);
  const before = a.read("SELECT * FROM wide");
  run(a, "DELETE FROM wide");
  run(a, `INSERT INTO wide VALUES (${WIDE_KEY.map(() => "-0.0").join()})`);
  expect(a.read("SELECT * FROM wide")).toEqual(before);
});

test("a costly write keeps the spelling too, and deletes only its own row of a collated key", () => {
  const path = nodes.newPath();
  const a = openTestDatabase(path, 9, SCHEMA);
  run(a, "INSERT INTO t VALUES (1, 'a'), (2.0, 'a')", "INSERT INTO c VALUES ('a', '1'), ('A', '2')");
  run(a, "DELETE FROM t WHERE k = 2");
  const texts = ["REPLACE INTO t SELECT column1, 'b' FROM (VALUES (1.0), (2), (3.0))", "DELETE FROM c WHERE v = '2'"];
  const { statements } = new TrialRunner(path).run(texts.map((sql) => ({ sql, params: [] })));
  commit(a, { kind: "statements", statements });
  expect([rowsOf(a).map(([k]) => k), rowsOf(a, "c"), scrubbed(path)]).toEqual([[1n, 2, 3], [["a", "1"]], ""]);
  a.close();
});

test("one write under two spellings leaves all replicas equal, and a merge does not take it for deleted", () => {
  const [writer, a, b, both] = [nodes.open(SCHEMA), nodes.open(SCHEMA), nodes.open(SCHEMA), nodes.open(SCHEMA)];
  const change = run(writer, "INSERT INTO t VALUES (1, 'a')");
  a.apply([changeWith(change, 1n)]);
  b.apply([changeWith(change, 1)]);
  both.apply([changeWith(change, 1, 1n)]);
  for (const [target, source] of [
    [a, b],
    [b, a],
  ] as const) {
    const { changes } = source.snapshot(undefined, 1 << 20);
    target.merges.mark(changes);
    target.join(changes, new Map());
    const versions = new Map([...source.holdings()].map(([origin, holding]) => [origin, heldVersions(holding)]));
    while (!target.merges.sweep(versions, change.hlc, 100).isDone);
  }
  expect([a, b, both].map((it) => it.digest())).toEqual(Array(3).fill(writer.digest()));
});

test("a quarantined change is discarded once a write under another spelling has superseded it", () => {
  const [lenient, a] = [nodes.open(SCHEMA.replace(" CHECK (v <> 'refused')", "")), nodes.open(SCHEMA)];
  a.apply([run(lenient, "INSERT INTO t VALUES (1.0, 'refused')")]);
  run(a, "INSERT INTO t VALUES (1, 'a')");
  run(a, "DELETE FROM t");
  expect(a.quarantinedCount()).toBe(1);
  while (a.maintain(100));
  expect(a.quarantinedCount()).toBe(0);
});

test("unknown columns follow the spelling that wins", () => {
  const newer = SCHEMA.replace("PRIMARY KEY, v TEXT CHECK", "PRIMARY KEY, zone TEXT, v TEXT CHECK");
  const [a, b, older] = [nodes.open(newer), nodes.open(newer), nodes.open(SCHEMA)];
  older.apply([run(a, "INSERT INTO t VALUES (1, 'x', 'a')"), run(b, "INSERT INTO t VALUES (1.0, 'y', 'b')")]);
  run(older, "REPLACE INTO t VALUES (1, 'c')");
  expect(nodes.reopened(older, newer).read("SELECT k, zone, v FROM t")).toEqual([[1, "y", "c"]]);
});

test("two workers that claim a key under different spellings contest one row, which a claim settles", () => {
  const [a, b] = [nodes.open(SCHEMA), nodes.open(SCHEMA)];
  run(a, `INSERT INTO owned VALUES (1, '${a.owners.self.worker}')`);
  a.apply([run(b, `INSERT INTO owned VALUES (1.0, '${b.owners.self.worker}')`)]);
  expect(a.owners.conflicts()).toMatchObject({ doubtful: [{ key: [1] }], fenced: [{ key: [1] }] });
  expect(() => run(a, `REPLACE INTO owned VALUES (1, '${a.owners.self.worker}')`)).toThrow(/worker/);
  commit(a, { kind: "handoffs", handoffs: [{ table: "owned", key: [1n], to: undefined }] });
  run(a, "DELETE FROM owned");
  run(a, `INSERT INTO owned VALUES (1, '${a.owners.self.worker}')`);
  expectEqualAfterExchange(a, b);
  expect([a.owners.contestedCount(), b.ownership("owned", [1n])]).toEqual([
    0,
    { owner: a.owners.self.worker, epoch: 1 },
  ]);
});

test("keys that differ only under their column's collation are separate rows", () => {
  const [a, b, late] = [nodes.open(SCHEMA), nodes.open(SCHEMA), nodes.open(SCHEMA)];
  b.apply([run(a, "INSERT INTO c VALUES ('ab', '1'), ('AB', '2'), ('aB', '3')")]);
  b.apply([run(a, "UPDATE c SET k = 'Ab' WHERE v = '3'"), run(a, "DELETE FROM c WHERE v = '1'")]);
  // Pieces of one row each make the snapshot continue after every key.
  let after: Uint8Array | undefined;
  do {
    const { changes, next } = b.snapshot(after, 1);
    late.join(changes, new Map());
    after = next;
  } while (after !== undefined);
  for (const replica of [a, b, late]) expect(rowsOf(replica, "c").join(" ")).toBe("AB,2 Ab,3");
});

test.each([keyEquals(["k"]), keyRange(["k"], ">")])("%s uses the index of a collated key", (condition) => {
  const plan = nodes
    .open(SCHEMA)
    .read(`EXPLAIN QUERY PLAN SELECT v FROM c WHERE ${condition} ORDER BY ${keyOrder(["k"])}`, ["a"]);
  expect(plan.map((step) => step.at(-1))).toEqual([expect.stringMatching(/^SEARCH .* USING INDEX/)]);
});

test("an object that gives the row id -2^63 as a real writes that row", () => {
  const database = nodes.open("CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT)");
  run(database, "INSERT INTO t VALUES (-9223372036854775808, 'a')");
  commit(database, { kind: "rows", rows: [{ table: "t", values: { k: -(2 ** 63), v: "b" } }] });
  expect(rowsOf(database)).toEqual([[-(2n ** 63n), "b"]]);
});
