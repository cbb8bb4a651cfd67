/** Which writes finish in the agent's thread, and that every write leaves the rows that its SQL leaves without a counter. */
import type { Statement, WriteOutcome } from "@patina/base";
import { afterAll, afterEach, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";
import { TrialRunner } from "./trial-runner.ts";
import { VISITS_MAX } from "./write-counter.ts";

const SCHEMA = `CREATE TABLE m (id TEXT NOT NULL PRIMARY KEY, app TEXT, worker TEXT, at INTEGER, n INTEGER NOT NULL DEFAULT 0,
    tags TEXT DEFAULT 'a,b', meta TEXT DEFAULT '{"a":1}', twice AS (tags || tags));
  CREATE INDEX by_app ON m (app, worker); CREATE INDEX by_worker ON m (worker); CREATE INDEX by_at ON m (at);
  CREATE TABLE pairs (node TEXT NOT NULL, id INTEGER NOT NULL, n INTEGER NOT NULL DEFAULT 0, PRIMARY KEY (node, id))`;
const ROWS = VISITS_MAX + 100;
const NUMBERS = `WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c WHERE i < ${ROWS - 1})`;
const scratch = new Scratch("counter");
const opened: ReplicatedDatabase[] = [];
afterEach(() => opened.splice(0).forEach((database) => database.close()));
afterAll(() => scratch.remove());

const of = (sql: string, ...params: (string | bigint)[]): Statement => ({ sql, params, typed: true });
const times = (count: number, statement: Statement): Statement[] => Array<Statement>(count).fill(statement);
const list = (count: number): string => Array.from({ length: count }, (_, i) => `'m${i}'`).join();
const commit = (database: ReplicatedDatabase, statements: readonly Statement[], more = {}): WriteOutcome | undefined =>
  database.commit([{ kind: "statements", statements, ...more }], 1000)[0];

function open(path = scratch.newPath()): ReplicatedDatabase {
  const database = openTestDatabase(path, 1, SCHEMA);
  opened.push(database);
  const filled = commit(database, [
    of(`${NUMBERS} INSERT INTO m (id, app, worker, at) SELECT 'm' || i, 'a' || (i / 3), 'w' || (i % 100), i FROM c`),
    of("INSERT INTO pairs (node, id) VALUES ('x', 1), ('x', 2), ('y', 1)"),
  ]);
  expect(filled).toMatchObject({ ok: true });
  return database;
}

/** Undefined if the transaction has to run in a process. */
function counted(database: ReplicatedDatabase, statements: readonly Statement[]): WriteOutcome | undefined {
  const outcome = database.canRunOnMainThread(statements)
    ? commit(database, statements, { isLate: () => false })
    : undefined;
  return outcome?.ok === false && outcome.error.code === "sql-deadline" ? undefined : outcome;
}

const ADD = "UPDATE m SET n = n + 1";
const UPSERT = "ON CONFLICT (id) DO UPDATE SET n = n + 1";

test.each<[where: "thread" | "process", first: Statement, ...more: Statement[]]>([
  ["thread", of("INSERT INTO m (id) VALUES (?)", "new")],
  ["thread", of("INSERT INTO m (id, meta) VALUES (?, json_object('a', lower(?))), ('b', -1)", "new", "X")],
  ["thread", of("INSERT OR IGNORE INTO m (id) VALUES (?), ('new')", "m1")],
  ["thread", of("REPLACE INTO m (id, n) VALUES (?, 5)", "m1")],
  [
    "thread",
    of(`INSERT INTO m (id, tags) VALUES (?, ?) ${UPSERT}, tags = excluded.tags WHERE n < 5 OR n > 9;`, "m1", "t"),
  ],
  ["thread", of(`INSERT INTO m (id) VALUES (${list(ROWS).replaceAll(",", "),(")}) ${UPSERT} ON CONFLICT DO NOTHING`)],
  ["thread", of(`${ADD} WHERE id = ? -- a comment`, "m1")],
  ["thread", of(`update "m" set "tags" = tags || ? where ("m"."id" = ? and n < 3)`, "c", "m1")],
  ["thread", of(`${ADD} WHERE id IN (${list(VISITS_MAX)})`)],
  ["thread", of("UPDATE m SET id = id || 'x' WHERE id = ?", "m1")],
  ["thread", of("DELETE FROM m WHERE id = ?", "m1")],
  ["thread", { sql: "DELETE FROM pairs WHERE id IN (1, -2) AND node == :node", params: { node: "x" } }],
  ["thread", of("DELETE FROM pairs")],
  ["thread", of(`${ADD} WHERE app = ?`, "a1")],
  ["thread", of("DELETE FROM m WHERE worker = ?", "w1")],
  ["thread", of(`${ADD}, at = at + 1 WHERE at < ?`, 10n)],
  ["thread", of("UPDATE pairs SET n = n + 1 WHERE node = ?", "x")],
  ["thread", of(`${ADD} WHERE ? = id`, "m1")],
  ["thread", of(`${ADD} WHERE id IS ?`, "m1")],
  ["thread", of(`${ADD} WHERE id = ? OR id = ?`, "m1", "m2")],
  ["thread", of(`${ADD} WHERE id = lower(?)`, "M1")],
  ["thread", of(`${ADD} WHERE id = CAST(? AS TEXT)`, "m1")],
  ["thread", of(`${ADD} WHERE id = ? LIMIT 1`, "m1")],
  ["thread", of("UPDATE pairs SET n = n + 1 WHERE (node, id) = (?, ?)", "x", 2n)],
  ["thread", of("UPDATE m SET meta = json_patch(meta, ?) WHERE id = ?", '{"b":2}', "m1")],
  ["thread", of("UPDATE m SET tags = replace(tags, ?, ?) WHERE id = ?", "a", "aa", "m1")],
  ["thread", of(`${ADD} WHERE id = ? AND tags LIKE ?`, "m1", "%b")],
  ["thread", of("UPDATE m SET n = n + length(randomblob(8)) WHERE id = ?", "m1")],
  ["process", of(`${ADD} WHERE id IN (SELECT value FROM json_each(?))`, '["m1","m2"]')],
  ["process", of("INSERT INTO m (id) SELECT ?1 WHERE NOT EXISTS (SELECT 1 FROM m WHERE id = ?1)", "new")],
  [
    "thread",
    of(ADD + " WHERE id = 'm1'"),
    ...times(3, of(`${ADD}, meta = json_set(meta, '$.n', n) WHERE id = ?`, "m1")),
  ],
  [
    "thread",
    of(ADD + " WHERE id = 'm2'"),
    ...times(4, of(`${ADD}, at = strftime('%s', 'now') > 0 WHERE id = ?`, "m1")),
  ],
  ["thread", of(ADD + " WHERE id = 'm3'"), ...times(4, of(`${ADD}, meta = json(?) WHERE id = ?`, "[ 1 ]", "m1"))],
  // The count ends these midway, or refuses their plans.
  ["thread", of("DELETE FROM m WHERE app = ? ORDER BY at DESC LIMIT 2", "a1")],
  ["process", of(ADD)],
  ["process", of(`${ADD} WHERE id = 'm1'`), of(`${ADD} WHERE at >= 0`)],
  ["process", of(`${ADD} WHERE n = 0 AND +at = 5`)],
  ["process", of(`${ADD} WHERE app > '' AND worker || '' = 'w7'`)],
  ["process", of(`${ADD} WHERE (app = 'a1' AND n = 7) OR (worker = 'w1' AND n = 0)`)],
  ["process", of("DELETE FROM m ORDER BY -at LIMIT 1")],
])("in the %s, once: form %#", (where, ...statements) => {
  const path = scratch.newPath();
  const [database, direct] = [open(path), open()];
  const digest = database.digest();
  let outcome = counted(database, statements);
  expect(outcome === undefined ? "process" : "thread").toBe(where);
  if (outcome === undefined) {
    expect(database.digest()).toBe(digest);
    const { statements: byKey, rowsAffected } = new TrialRunner(path).run(statements);
    outcome = { ...commit(database, byKey), rowsAffected } as WriteOutcome;
  }
  expect(outcome).toEqual(commit(direct, statements));
  expect(database.digest()).toBe(direct.digest());
  expect(database.digest()).not.toBe(digest);
});

test("runaway statements never finish in the thread", () => {
  const database = open();
  const digest = database.digest();
  const one = "WHERE id = 'm1'";
  const runaways = [
    [of("DELETE FROM m WHERE at < (SELECT max(at) FROM m o WHERE o.tags = m.tags)")],
    [of("WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) INSERT INTO m (id) SELECT i FROM c")],
    [of(`DELETE FROM m WHERE app IN (${list(500)}) AND worker IN (${list(500)})`)],
    [of(`DELETE FROM m ${one} AND (1, 'b', 0) IN pairs`)],
    [of(`DELETE FROM m ${one} AND tags LIKE ?`, "%a".repeat(200))],
    [of(`DELETE FROM m ${one} AND tags LIKE meta`)],
    [of("DELETE FROM m NOT INDEXED WHERE id = 'none'")],
    [of(`UPDATE m SET n = 1 FROM pairs WHERE m.id = 'm1'`)],
    [of(`UPDATE m SET tags = printf(?, 1) ${one}`, "%900000000d")],
    [of(`UPDATE m SET tags = replace(tags, 'a', tags) ${one}`)],
    [of(`UPDATE m SET tags = replace(tags, 'a', ?) ${one}`, "a".repeat(100))],
    [of(`UPDATE m SET meta = json_patch(meta, meta) ${one}`)],
    [of(`UPDATE m SET tags = hex(hex(hex(hex(tags)))) ${one}`)],
    [of(`UPDATE m SET tags = ${Array(100).fill("tags").join("||")} ${one}`)],
    [of(`UPDATE m SET tags = randomblob(9e8) ${one}`)],
    [of(`INSERT INTO m (id, tags) VALUES ('a', "zeroblob"(?))`, 900_000_000n)],
    [of(`UPDATE m SET tags = ? WHERE id IN (${list(100)})`, "x".repeat(1 << 20))],
    [of(`INSERT INTO m (id) VALUES ${Array(40).fill("('m1')").join()} ON CONFLICT DO UPDATE SET tags = tags || tags`)],
    // An index answers this condition, before any term with a column that the index lacks.
    [of(`${ADD} WHERE at < 100 AND lower(at || ?) = 'x'`, "x".repeat(1 << 20))],
    times(40, of(`UPDATE m SET tags = tags || tags ${one}`)),
    times(40, of(`UPDATE m SET tags = twice ${one}`)),
    times(40, of(`UPDATE m SET (tags, meta) = (meta || meta, tags || tags) ${one}`)),
  ];
  expect(runaways.filter((statements) => counted(database, statements) !== undefined).map(([it]) => it?.sql)).toEqual(
    [],
  );
  expect(database.digest()).toBe(digest);
});

test("large stored values count in an index, and in a row that an update only writes again", () => {
  const database = open();
  const large = "x".repeat(400_000);
  expect(commit(database, [of("UPDATE m SET worker = ?1, meta = ?1 WHERE id = 'm1'", large)])).toMatchObject({
    ok: true,
  });
  const where = (statement: Statement): string => (counted(database, times(100, statement)) ? "thread" : "process");
  expect([
    where(of(`${ADD} WHERE worker >= 'x' AND lower(worker) = ''`)),
    where(of(`${ADD} WHERE id = 'm1'`)),
    where(of(`INSERT INTO m (id) VALUES ('m1') ${UPSERT}`)),
    where(of(`${ADD} WHERE id = 'm1' AND n < 0`)),
  ]).toEqual(["process", "process", "process", "thread"]);
});

test("a wrong statement gets the error that it gets without a counter", () => {
  const database = open();
  for (const sql of [
    `${ADD} WHERE`,
    `${ADD} WHERE none = 1`,
    `${ADD} WHERE 1, 2`,
    `${ADD} WHERE id = ?`,
    `${ADD}; ${ADD}`,
  ]) {
    const outcome = counted(database, [of(sql)]);
    expect(outcome, sql).toMatchObject({ ok: false });
    expect(outcome, sql).toEqual(commit(database, [of(sql)]));
  }
});
