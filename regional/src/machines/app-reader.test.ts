/** What an agent reports when the region's definition of an app fails on a row. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { newDbId, newNodeId, systemNow } from "@patina/system";
import { ReplicatedDatabase } from "@patina/database";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { AppReader, type PlacementClass } from "./app-reader.ts";

const SCHEMA = `
-- @app app
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', state TEXT NOT NULL DEFAULT '{}');
CREATE VIEW app_placement AS
SELECT app, CASE WHEN max(json_extract(state, '$.up')) THEN 'serving' ELSE 'standby' END AS class FROM machines GROUP BY app;`;

let dir: string;
let database: ReplicatedDatabase;
const last = new Map<string, PlacementClass>();

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-detail-"));
  const cluster = { name: "iad", generation: 1 };
  database = new ReplicatedDatabase({
    path: join(dir, "state.db"),
    cluster,
    node: newNodeId(),
    newDbId,
    schemaSql: SCHEMA,
  });
});

afterAll(() => {
  database.close();
  rmSync(dir, { recursive: true });
});

function put(app: string, state: string): void {
  database.commit(
    [{ kind: "rows", rows: [{ table: "machines", values: { id: app, app, state } }] }],
    systemNow().wallMs,
  );
}

test("the failing app keeps its class, and others are not affected", () => {
  const detail = new AppReader(database, (app) => last.get(app));
  put("a", '{"up":true}');
  put("b", '{"up":false}');
  const both = [
    { app: "a", class: "serving" },
    { app: "b", class: "standby" },
  ];
  expect(detail.apps()).toEqual(both);
  last.set("a", "serving").set("b", "standby");
  put("a", "{");
  expect(detail.apps()).toEqual(both);
  expect([detail.app("a"), detail.app("b"), detail.app("c")]).toEqual([...both, undefined]);
  expect([detail.namesIfAtMost(2), detail.namesIfAtMost(1)]).toEqual([["a", "b"], undefined]);
});

test("an app that was never readable is not listed, and a request for it gets the remedy", () => {
  const detail = new AppReader(database, (app) => last.get(app));
  put("new", "{");
  expect(detail.apps().map(({ app }) => app)).toEqual(["a", "b"]);
  expect(() => detail.app("new")).toThrow("app_placement fails on the rows of app new");
});

test("the definition of an app changes with the view and the columns it uses, and not with others", () => {
  const path = join(dir, "definition.db");
  const cluster = { name: "iad", generation: 1 };
  const view = SCHEMA.slice(SCHEMA.indexOf("CREATE VIEW"));
  const table = (columns: string): string =>
    `-- @app app\nCREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', ${columns});`;
  const state = "state TEXT NOT NULL DEFAULT '{}'";
  const other = new ReplicatedDatabase({ path, cluster, node: newNodeId(), newDbId, schemaSql: table(state) + view });
  const detail = new AppReader(other);
  const after = (schema: string, ignored: string[] = []): number | undefined => {
    const { write } = other.schemas.plan(schema, ignored);
    if (write === undefined) throw new Error("nothing to apply");
    const [outcome] = other.commit([{ kind: "rows", rows: [write] }], systemNow().wallMs);
    if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
    return detail.definitionVersion;
  };
  const first = detail.definitionVersion;
  expect(first).toBeDefined();
  expect(after(`${table(`${state}, zone TEXT`)}${view}`)).toBe(first);
  expect(after(`${table(`${state}, zone TEXT`)}${view} CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);`)).toBe(
    first,
  );
  const second = after(`${table(`${state}, zone TEXT`)}${view.replace("'standby'", "'serving'")}`, ["notes"]);
  expect(second).not.toBe(first);
  other.close();
});

const PODS = "-- @app service\nCREATE TABLE pods (id TEXT NOT NULL PRIMARY KEY, service TEXT, state TEXT);\n";
const VOLUMES = "-- @app app\nCREATE TABLE volumes (id TEXT NOT NULL PRIMARY KEY, app TEXT);\n";

function detailOf(schemaSql: string, ...inserts: string[]): AppReader {
  const path = join(dir, `${newDbId()}.db`);
  const own = new ReplicatedDatabase({
    path,
    cluster: { name: "iad", generation: 1 },
    node: newNodeId(),
    newDbId,
    schemaSql,
  });
  onTestFinished(() => own.close());
  for (const sql of inserts)
    own.commit([{ kind: "statements", statements: [{ sql, params: [] }] }], systemNow().wallMs);
  return new AppReader(own);
}

test("without a view, the states in all tables of apps give the classes", () => {
  const volumes = "INSERT INTO volumes VALUES ('1', 'a'), ('2', 'd')";
  const pods = `INSERT INTO pods VALUES ('1', 'a', 'started'), ('2', 'a', 'stopped'), ('3', 'b', NULL), ('4', 'c', 'destroyed'), ('5', NULL, 'started')`;
  const detail = detailOf(PODS + VOLUMES, pods, volumes);
  expect(["a", "b", "c", "d"].map((app) => detail.classOf(app))).toEqual(["serving", "standby", undefined, "standby"]);
  expect(detail.apps().map(({ app }) => app)).toEqual(["a", "b", "d"]);
  expect([detail.definitionVersion, detail.schemaFault]).toEqual([1, undefined]);
  expect(detailOf(VOLUMES, volumes).classOf("d")).toBe("serving");
});

test.each([
  ["no table of its schema", SCHEMA.replace("-- @app app", "")],
  ["the columns app and class", `${PODS}CREATE VIEW app_placement AS SELECT service FROM pods;`],
])("a view that can publish nothing is a fault: %s", (text, schema) => {
  expect(detailOf(schema).schemaFault).toContain(text);
});

test("without a view, apps may be numbers, and columns may have capitals", () => {
  const jobs = "-- @app svc\nCREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY, svc INTEGER, State TEXT);\n";
  const detail = detailOf(PODS + jobs, "INSERT INTO jobs VALUES ('1', 42, 'started'), ('2', 7, 'stopped')");
  expect(["42", "7"].map((app) => detail.classOf(app))).toEqual(["serving", "standby"]);
});

test("a table that the view skips is named if it has the configured column of addresses", () => {
  const vms = "-- @app app\nCREATE TABLE vms (id TEXT NOT NULL PRIMARY KEY, app TEXT, state TEXT, Endpoint TEXT);\n";
  const detail = detailOf(
    `${PODS}${vms}CREATE VIEW app_placement AS SELECT service AS app, 'serving' AS class FROM pods;`,
  );
  expect(detail.unpublishedTablesWarning("endpoint")).toContain("only in vms are not published");
  expect(detail.unpublishedTablesWarning("address")).toBeUndefined();
});
