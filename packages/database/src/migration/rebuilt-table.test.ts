/**
 * Two schemas applied at the same time, where ALTER TABLE cannot turn the loser's table into the winner's. The table is
 * created again and loses no row.
 */
import { AppError, type Change, must, type SqlValue } from "@patina/base";
import { afterAll, afterEach, describe, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { ScratchNodes } from "../testing/scratch-database.ts";

const WALL = 1_790_000_000_000;
const BASE = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT NOT NULL DEFAULT '');";
const nodes = new ScratchNodes("anew");
const node = (): ReplicatedDatabase => nodes.open(BASE);
let tick = 0;

afterEach(() => nodes.end());
afterAll(() => nodes.remove());

function commit(database: ReplicatedDatabase, write: Parameters<ReplicatedDatabase["commit"]>[0][number]): Change {
  const [outcome] = database.commit([write], WALL + ++tick);
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

const sql = (database: ReplicatedDatabase, text: string): Change => {
  return commit(database, { kind: "statements", statements: [{ sql: text, params: [] }] });
};
const apply = (database: ReplicatedDatabase, schema: string): Change => {
  return commit(database, { kind: "rows", rows: [must(database.schemas.plan(schema).write, "something to apply")] });
};
const all = (database: ReplicatedDatabase, table: string): SqlValue[][] =>
  database.read(`SELECT * FROM ${table} ORDER BY 1`);
const planOf = (database: ReplicatedDatabase, query: string): unknown =>
  database.read(`EXPLAIN QUERY PLAN ${query}`)[0]?.[3];

/** Both members apply a schema and write rows before they receive the other's. The winner's schema is the later one. */
function atOnce(loser: readonly [schema: string, ...rows: string[]], winner: readonly [schema: string, row: string]) {
  const [a, b] = [node(), node()];
  const [lost, ...rows] = loser;
  const first = [apply(a, lost), ...rows.map((row) => sql(a, row))];
  const second = [apply(b, winner[0]), sql(b, winner[1])];
  a.apply(second);
  b.apply(first);
  for (const database of [a, b]) expect(database.schemas.migrationError).toBeUndefined();
  return { a, b };
}

describe("members that applied two schemas at the same time agree on the later one's", () => {
  test("check, and keep rows that only the other schema accepts", () => {
    const schema = (check: string): string =>
      `${BASE} CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, n INTEGER, m INTEGER, CHECK (${check}));`;
    const { a, b } = atOnce(
      [schema("n < m"), "INSERT INTO u VALUES ('lost', 1, 2)", "INSERT INTO u VALUES ('both', NULL, 2)"],
      [schema("n > m"), "INSERT INTO u VALUES ('kept', 2, 1)"],
    );
    for (const database of [a, b]) {
      expect(() => sql(database, "INSERT INTO u VALUES ('x', 1, 2)")).toThrow(AppError);
      expect(all(database, "u")).toEqual([
        ["both", null, 2n],
        ["kept", 2n, 1n],
      ]);
    }
    expect([a.read("SELECT count(*) FROM _patina_aside"), b.quarantinedCount()]).toEqual([[[1n]], 1]);
  });

  test("key, with its indexes", () => {
    const schema = (key: string): string =>
      `${BASE} CREATE TABLE u (k INTEGER NOT NULL, l TEXT NOT NULL DEFAULT '', n INTEGER, PRIMARY KEY (${key})); CREATE INDEX u_n ON u (n);`;
    const { a, b } = atOnce(
      [schema("k"), "INSERT INTO u VALUES (1, 'lost', 7)"],
      [schema("k, l"), "INSERT INTO u VALUES (1, 'kept', 8)"],
    );
    for (const database of [a, b]) {
      expect(all(database, "u")).toEqual([[1n, "kept", 8n]]);
      expect(planOf(database, "SELECT l FROM u WHERE n = 8")).toContain("u_n");
    }
    expect(a.digest()).toBe(b.digest());
  });

  test("type of an indexed column", () => {
    const schema = (type: string): string => `${BASE.slice(0, -2)}, x ${type}); CREATE INDEX t_x ON t (x);`;
    const { a, b } = atOnce(
      [schema("TEXT"), "INSERT INTO t (id, x) VALUES ('1', 'word')"],
      [schema("INTEGER"), "INSERT INTO t (id, x) VALUES ('2', 5)"],
    );
    for (const database of [a, b]) {
      expect(all(database, "t")).toEqual([
        ["1", "", "word"],
        ["2", "", 5n],
      ]);
      expect(planOf(database, "SELECT id FROM t WHERE x = 5")).toContain("t_x");
    }
    expect(a.digest()).toBe(b.digest());
  });

  test("type of a column that a generated column is computed from", () => {
    const schema = (type: string): string =>
      `${BASE.slice(0, -2)}, x ${type}, y TEXT AS (x || '!')); CREATE INDEX t_y ON t (y);`;
    const { a, b } = atOnce(
      [schema("TEXT"), "INSERT INTO t (id, x) VALUES ('1', 'word')"],
      [schema("INTEGER"), "INSERT INTO t (id, x) VALUES ('2', 5)"],
    );
    for (const database of [a, b]) {
      expect(all(database, "t")).toEqual([
        ["1", "", "word", "word!"],
        ["2", "", 5n, "5!"],
      ]);
      expect(planOf(database, "SELECT id FROM t WHERE y = '5!'")).toContain("t_y");
    }
    expect(a.digest()).toBe(b.digest());
  });
});
