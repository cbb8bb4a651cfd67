/** Writes that may not run in the agent's thread leave the same rows when they are rehearsed. */
import type { Statement, WriteOutcome } from "@patina/base";
import { afterAll, afterEach, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch, scrubbed } from "../testing/scratch-database.ts";
import { TrialRunner } from "./trial-runner.ts";

const SCHEMA = `CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a, n INTEGER NOT NULL DEFAULT 0 CHECK (n < 100), twice AS (2 * n));
  CREATE TABLE pairs (x INTEGER NOT NULL, y TEXT NOT NULL, PRIMARY KEY (x, y))`;
const scratch = new Scratch("rehearsals");
const opened: ReplicatedDatabase[] = [];
afterEach(() => opened.splice(0).forEach((database) => database.close()));
afterAll(() => scratch.remove());

const plain = (...texts: string[]): Statement[] => texts.map((sql) => ({ sql, params: [], typed: true }));
const commit = (database: ReplicatedDatabase, statements: readonly Statement[]): WriteOutcome | undefined =>
  database.commit([{ kind: "statements", statements }], 1000)[0];

function open(path = scratch.newPath()): ReplicatedDatabase {
  const database = openTestDatabase(path, 1, SCHEMA);
  opened.push(database);
  commit(database, plain("INSERT INTO t VALUES ('a', 1.0, 1), ('b', x'00', 2), ('c', 9007199254740993, 3)"));
  return database;
}

test("a transaction whose time is up is undone", () => {
  const database = open();
  const statements = plain("DELETE FROM t WHERE id = 'a'", "DELETE FROM t WHERE id = 'b'");
  let asked = 0;
  const [outcome] = database.commit([{ kind: "statements", statements, isLate: () => ++asked > 1 }], 1000);
  expect([outcome, database.read("SELECT count(*) FROM t")]).toMatchObject([
    { error: { code: "sql-deadline" } },
    [[3n]],
  ]);
});

test.each([
  ["UPDATE t SET n = n + (SELECT max(n) FROM t)"],
  ["UPDATE t SET n = 2"],
  ["UPDATE t SET id = id || 'x' WHERE n > 1", "INSERT INTO t (id) VALUES ('b')"],
  ["UPDATE OR REPLACE t SET id = 'a' WHERE n = 3"],
  ["INSERT INTO pairs SELECT n, id FROM t", "DELETE FROM t WHERE n IN (SELECT x + 1 FROM pairs)"],
  ["INSERT INTO t (id) VALUES ('d')", "DELETE FROM t WHERE n = 0"],
])("rehearsed, %s makes the same change", (...texts) => {
  const path = scratch.newPath();
  const [database, direct] = [open(path), open()];
  const digest = database.digest();
  const { statements, rowsAffected } = new TrialRunner(path).run(plain(...texts));
  expect([database.digest(), scrubbed(path)]).toEqual([digest, ""]);
  expect({ ...commit(database, statements), rowsAffected }).toEqual(commit(direct, plain(...texts)));
  expect([database.digest(), scrubbed(path)]).toEqual([direct.digest(), ""]);
});

test("a trial sees unknown columns that arrived after the previous trial", () => {
  const path = scratch.newPath();
  const [database, trials] = [open(path), new TrialRunner(path)];
  const noChange = plain("UPDATE t SET n = n");
  expect(trials.run(noChange).statements).toEqual([]);
  const newer = openTestDatabase(scratch.newPath(), 2, SCHEMA.replace(" a,", " a, zone TEXT,"));
  opened.push(newer);
  const outcome = commit(newer, plain("INSERT INTO t (id, zone) VALUES ('d', 'east')"));
  expect(database.apply(outcome?.ok && outcome.change ? [outcome.change] : []).applied).toBe(1);
  expect(trials.run(noChange).statements).toEqual([]);
});

test("a rehearsal that fails gives up the lock, and the next one sees later writes", () => {
  const path = scratch.newPath();
  const [database, rehearsals] = [open(path), new TrialRunner(path)];
  expect(() => rehearsals.run(plain("UPDATE t SET n = n * 40"))).toThrow("CHECK constraint failed");
  expect(commit(database, plain("DELETE FROM t WHERE id = 'c'"))).toMatchObject({ ok: true });
  expect(rehearsals.run(plain("UPDATE t SET n = n * 40")).statements).toHaveLength(2);
});
