/** Which queries are refused with which reason, and how the others are kept live. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, describe, expect, test } from "vitest";
import { defaultLiveQueriesLimits } from "../limits.ts";
import type { LiveParams } from "../live-parameters.ts";
import { openStore } from "../../testing/local-queries.ts";
import { WholeRuns } from "../whole-runs.ts";
import type { Plan } from "./plan.ts";

const SCHEMA = `
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT, cpus INTEGER, note);
CREATE TABLE labels (name TEXT NOT NULL PRIMARY KEY, value TEXT);
CREATE INDEX by_app ON machines (app);
CREATE VIEW busy AS SELECT id FROM machines WHERE cpus > 1;
CREATE VIEW lucky AS SELECT id FROM machines WHERE random() > 0;
CREATE VIEW recent AS SELECT id FROM machines WHERE note > date('now', '-1 day');
`;

const dir = mkdtempSync(join(tmpdir(), "patina-plan-"));
const database = openStore(join(dir, "state.db"), SCHEMA);
const db = new Database(join(dir, "state.db"), { readonly: true });
const runs = new WholeRuns(db);

afterAll(() => {
  db.close();
  database.close();
  rmSync(dir, { recursive: true, force: true });
});

function planFor(sql: string, params: LiveParams = []): Plan {
  return runs.run({ ...defaultLiveQueriesLimits, spec: { sql, params, form: "plain" }, planned: undefined }).planned
    .plan;
}

function errorOf(sql: string, params: LiveParams = []): AppError {
  try {
    planFor(sql, params);
  } catch (thrown) {
    if (thrown instanceof AppError) return thrown;
    throw thrown;
  }
  throw new Error("it was not refused");
}

test.each([
  ["SELECT * FROM machines ORDER BY app", "row", "machines"],
  ["SELECT datetime(cpus, 'unixepoch') FROM machines WHERE app = 'now'", "row", "machines"],
  ["SELECT a.id FROM machines a, machines b WHERE a.app = b.id", "row", "machines"],
  ["SELECT id FROM machines LEFT JOIN labels ON name = app WHERE value IS NULL", "row", "labels,machines"],
  ["SELECT count(*) FROM machines", "group", "machines"],
  ["SELECT lower(app) AS a, sum(cpus) n FROM machines GROUP BY a HAVING n > 1", "group", "machines"],
  ["SELECT value, count(id) FROM labels LEFT JOIN machines ON app = name GROUP BY name", "group", "labels,machines"],
  ["SELECT note, count(*) FROM machines WHERE cpus > 1 GROUP BY app", "query", "machines"],
  ["SELECT id FROM machines WHERE app = 'x' ORDER BY cpus LIMIT 3", "query", "machines"],
  ["SELECT DISTINCT app FROM machines", undefined, "machines"],
  ["SELECT name FROM labels WHERE name IN busy", undefined, "labels,machines"],
  ["WITH labels AS (SELECT id FROM main.machines) SELECT * FROM labels", undefined, "machines"],
  ["SELECT value FROM json_each('[1]')", undefined, ""],
])("%s is computed again by %s, and reads %s", (sql, unit, tables) => {
  const plan = planFor(sql);
  expect([plan.keyed?.unit, plan.tables.toSorted().join(), plan.isPolled]).toEqual([unit, tables, false]);
});

test.each(["_patina_origins", "dbstat", "pragma_page_count"])("a query of %s is polled", (table) => {
  expect(planFor(`SELECT * FROM ${table}`).isPolled).toBe(true);
});

test.each([
  ["app = 'x' AND 2 == machines.cpus AND note > 1", ["app", "cpus"]],
  ["(app IN ('x', 'y'))", ["app"]],
  ["app = 'x' AND cpus = 1 OR note", undefined],
  ["note BETWEEN 1 AND cpus = 1", undefined],
  ["cpus = '1e0'", undefined],
])("WHERE %s is indexed by %j", (condition, columns) => {
  expect(planFor(`SELECT id FROM machines WHERE ${condition}`).keyed?.sources[0]?.equalities?.columns).toEqual(columns);
});

describe("refuses, with the reason", () => {
  const refused: readonly (readonly [sql: string, reason: string])[] = [
    ["SELECT id FROM machines WHERE cpus > abs(random())", "random()"],
    ["SELECT randomblob(4) FROM machines", "randomblob()"],
    ["SELECT id FROM lucky", "random()"],
    ["SELECT changes(), id FROM machines", "changes()"],
    ["SELECT last_insert_rowid() FROM machines", "last_insert_rowid()"],
    ["SELECT id FROM machines WHERE note < datetime('now')", "datetime()"],
    ["SELECT unixepoch() FROM machines", "unixepoch()"],
    ["SELECT strftime('%s') FROM machines", "strftime()"],
    ["SELECT julianday('NO' || 'W')", "julianday()"],
    ["SELECT id FROM recent", "date()"],
    ["SELECT CURRENT_TIMESTAMP FROM machines", "the current time"],
    ["SELECT name FROM sqlite_schema", "the schema"],
    ["DELETE FROM machines", "DELETE"],
    ["SELECT id FROM machines; SELECT 1", "more than one statement"],
    ["", "an empty statement"],
  ];
  test.each(refused)("%s", (sql, reason) => {
    const error = errorOf(sql);
    expect([error.code, error.message]).toEqual(["subscription-unsupported", expect.stringContaining(reason)]);
    expect(error.hint).toBeTruthy();
  });

  const broken: readonly (readonly [sql: string, params: LiveParams])[] = [
    ["SELECT id FROM nowhere", []],
    ["SELECT nope FROM machines", []],
    ["SELECT value FROM json_each('[1]') WHERE EXISTS (SELECT 1 FROM machines WHERE rowid = value)", []],
    ["SELECT id FROM machines WHERE 1) OR (1", []],
    ["SELECT id FROM machines WHERE", []],
    ["SELECT id FROM machines WHERE app = ?", []],
    ["SELECT id FROM machines WHERE app = ?", ["x", "y"]],
    ["SELECT id FROM machines WHERE app = ?", { app: "x" }],
    ["SELECT id FROM machines WHERE app = :app", { other: "x" }],
    ["SELECT id FROM machines WHERE app = ?99999999", ["x"]],
  ];
  test.each(broken)("does not compile or bind: %s", (sql, params) => {
    expect(errorOf(sql, params).code).toBe("sql-error");
  });
});
