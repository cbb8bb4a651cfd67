/** With `-- @machines` in a schema, the rows of its other tables are no machines anywhere. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ReplicatedDatabase } from "@patina/database";
import { newDbId, newNodeId } from "@patina/system";
import { expect, onTestFinished, test } from "vitest";
import { machineCounts } from "../workers/worker-rows.ts";
import { AppReader } from "./app-reader.ts";
import { listInstances } from "./instances.ts";

const COLUMNS = "(id TEXT NOT NULL PRIMARY KEY, app TEXT, worker TEXT, address TEXT)";
const PLAIN = `-- @app app\nCREATE TABLE vms ${COLUMNS};\n-- @app app\nCREATE TABLE ips ${COLUMNS};`;
const MARKED = `-- @machines\n${PLAIN}`;

function open(): ReplicatedDatabase {
  const dir = mkdtempSync(join(tmpdir(), "patina-machine-tables-"));
  const cluster = { name: "iad", generation: 1 };
  const database = new ReplicatedDatabase({
    path: join(dir, "state.db"),
    cluster,
    node: newNodeId(),
    newDbId,
    schemaSql: PLAIN,
  });
  onTestFinished(() => {
    database.close();
    rmSync(dir, { recursive: true });
  });
  return database;
}

function apply(database: ReplicatedDatabase, sql: string, ...ignored: string[]) {
  const { plan, write } = database.schemas.plan(sql, ignored);
  if (write !== undefined) database.commit([{ kind: "rows", rows: [write] }], 2);
  return plan;
}

test("a schema that gains nothing but the comment changes lists, classes and counts, and the publisher notices", () => {
  const database = open();
  const rows = [
    { table: "vms", values: { id: "vm", app: "web", worker: "w" } },
    { table: "ips", values: { id: "ip", app: "web", worker: "w" } },
    { table: "ips", values: { id: "spare", app: "parked", worker: "w" } },
  ];
  database.commit([{ kind: "rows", rows }], 1);
  const detail = new AppReader(database);
  const seen = (): unknown[] => [
    listInstances(database, "web", 10).machines.map(({ id }) => id),
    detail.apps().map(({ app }) => app),
    machineCounts(database).get("w"),
  ];
  apply(database, PLAIN);
  const { definitionVersion: definition } = detail;
  expect(seen()).toEqual([["vm", "ip"], ["parked", "web"], 3]);
  expect(apply(database, MARKED).warnings).toEqual([expect.stringContaining("ips are no longer machines")]);
  expect(seen()).toEqual([["vm"], ["web"], 1]);
  expect(detail.definitionVersion).not.toBe(definition);
  expect(() => apply(database, PLAIN)).toThrow("vms.@machines");
  apply(database, PLAIN, "vms.@machines");
  expect(database.apps.machineTables()).toEqual(["vms", "ips"]);
});

test("the comment needs @app, and prose that begins with it is none", () => {
  const database = open();
  expect(() => apply(database, `${PLAIN}\n-- @machines\nCREATE TABLE pods ${COLUMNS};`)).toThrow("without @app");
  apply(database, `-- @machines are in both tables\n${PLAIN}`);
  expect(database.apps.machineTables()).toEqual(["vms", "ips"]);
});
