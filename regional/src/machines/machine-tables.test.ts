/** With `-- @machines` in a schema, the rows of its other tables are no machines anywhere. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SqliteStore } from "@patina/database";
import { newDbId, newNodeId } from "@patina/system";
import { expect, onTestFinished, test } from "vitest";
import { machineCounts } from "../workers/worker-rows.js";
import { Detail } from "./detail.js";
import { listInstances } from "./instances.js";

const COLUMNS = "(id TEXT NOT NULL PRIMARY KEY, app TEXT, worker TEXT, address TEXT)";
const PLAIN = `-- @app app\nCREATE TABLE vms ${COLUMNS};\n-- @app app\nCREATE TABLE ips ${COLUMNS};`;
const MARKED = `-- @machines\n${PLAIN}`;

function open(): SqliteStore {
  const dir = mkdtempSync(join(tmpdir(), "patina-machine-tables-"));
  const cluster = { name: "iad", generation: 1 };
  const store = new SqliteStore({ path: join(dir, "state.db"), cluster, node: newNodeId(), newDbId, schemaSql: PLAIN });
  onTestFinished(() => {
    store.close();
    rmSync(dir, { recursive: true });
  });
  return store;
}

function apply(store: SqliteStore, sql: string, ...ignored: string[]) {
  const { plan, write } = store.schemas.plan(sql, ignored);
  if (write !== undefined) store.commit([{ kind: "rows", rows: [write] }], 2);
  return plan;
}

test("a schema that gains nothing but the comment changes lists, classes and counts, and the border notices", () => {
  const store = open();
  const rows = [
    { table: "vms", values: { id: "vm", app: "web", worker: "w" } },
    { table: "ips", values: { id: "ip", app: "web", worker: "w" } },
    { table: "ips", values: { id: "spare", app: "parked", worker: "w" } },
  ];
  store.commit([{ kind: "rows", rows }], 1);
  const detail = new Detail(store);
  const seen = (): unknown[] => [
    listInstances(store, "web", 10).machines.map(({ id }) => id),
    detail.apps().map(({ app }) => app),
    machineCounts(store).get("w"),
  ];
  apply(store, PLAIN);
  const { definition } = detail;
  expect(seen()).toEqual([["vm", "ip"], ["parked", "web"], 3]);
  expect(apply(store, MARKED).warnings).toEqual([expect.stringContaining("ips are no longer machines")]);
  expect(seen()).toEqual([["vm"], ["web"], 1]);
  expect(detail.definition).not.toBe(definition);
  expect(() => apply(store, PLAIN)).toThrow("vms.@machines");
  apply(store, PLAIN, "vms.@machines");
  expect(store.apps.machineTables()).toEqual(["vms", "ips"]);
});

test("the comment needs @app, and prose that begins with it is none", () => {
  const store = open();
  expect(() => apply(store, `${PLAIN}\n-- @machines\nCREATE TABLE pods ${COLUMNS};`)).toThrow("without @app");
  apply(store, `-- @machines are in both tables\n${PLAIN}`);
  expect(store.apps.machineTables()).toEqual(["vms", "ips"]);
});
