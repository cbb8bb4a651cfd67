/** Parameters in every notation, bound by better-sqlite3 itself. */
import type { Statement } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import { bindable } from "./parameters.ts";

const db = new Database(":memory:");
afterAll(() => db.close());

const run = (statement: Statement): unknown =>
  db
    .prepare(statement.sql)
    .raw()
    .get(...bindable(statement));

test.each<[string, Statement["params"], unknown]>([
  ["SELECT ?, ?", ["a", "b"], ["a", "b"]],
  ["SELECT ?1, ?2", ["a", "b"], ["a", "b"]],
  ["SELECT ?2, ?1, ?2", ["a", "b"], ["b", "a", "b"]],
  ["SELECT ?2", ["a", "b"], ["b"]],
  ["SELECT ?, ?1, ?", ["a", "b"], ["a", "a", "b"]],
  ["SELECT ?3, ?", ["a", "b", "c", "d"], ["c", "d"]],
  ["SELECT :x, $y, @z, :x", ["a", "b", "c"], ["a", "b", "c", "a"]],
  ["SELECT :x, ?1", ["a"], ["a", "a"]],
  ["SELECT ':x ?1', ?", ["a"], [":x ?1", "a"]],
  ["SELECT :x, $y", { x: "a", y: "b" }, ["a", "b"]],
  ["SELECT ?1", { "1": "a" }, ["a"]],
])("%s with %j", (sql, params, row) => {
  expect(run({ sql, params })).toEqual(row);
});

test.each<[string, Statement["params"]]>([
  ["SELECT ?1, ?1", ["a", "b"]],
  ["SELECT ?1, ?2", ["a"]],
  ["SELECT ?, ?", ["a"]],
  ["SELECT :x, @x", ["a", "b"]],
])("%s does not take %j", (sql, params) => {
  expect(() => run({ sql, params })).toThrow(/parameter/);
});
