/** An app's machines in pages: every one is listed once, started ones first, and each page says how many follow. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must, type RowWrite } from "@patina/base";
import { ReplicatedDatabase } from "@patina/database";
import { newDbId, newNodeId } from "@patina/system";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { machinesOn } from "../workers/worker-rows.ts";
import { listInstances, scanInstances } from "./instances.ts";

const SCHEMA = `
-- @app app
CREATE TABLE machines (zone TEXT NOT NULL, id INTEGER NOT NULL, app TEXT NOT NULL DEFAULT '', state TEXT, worker TEXT, meta TEXT, PRIMARY KEY (zone, id));
-- @app owner
CREATE TABLE volumes (id TEXT NOT NULL PRIMARY KEY, owner TEXT NOT NULL DEFAULT '');`;
const STATES = ["started", "stopped", null] as const;

let dir: string;
let database: ReplicatedDatabase;
let apps = 0;

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-instances-"));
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

/** Writes machines in these states, and volumes, of a new app. Returns its name. */
function appWith(states: readonly (typeof STATES)[number][], volumes: number): string {
  const app = `app-${++apps}`;
  const rows: RowWrite[] = [
    ...states.map((state, n) => ({
      table: "machines",
      values: { zone: `${app}-${n % 3}`, id: BigInt(n), app, state },
    })),
    ...Array.from({ length: volumes }, (_, n) => ({ table: "volumes", values: { id: `${app}-${n}`, owner: app } })),
  ];
  if (rows.length > 0) expect(must(database.commit([{ kind: "rows", rows }], 1)[0], "an outcome").ok).toBe(true);
  return app;
}

test("pages of any size have every machine once, and started ones come first", async () => {
  const states = fc.array(fc.constantFrom(...STATES), { maxLength: 12 });
  const property = fc.property(states, fc.nat(3), fc.integer({ min: 1, max: 16 }), (machines, volumes, limit) => {
    const app = appWith(machines, volumes);
    const listed: string[] = [];
    for (let after: string | undefined, isFirst = true; isFirst || after !== undefined; isFirst = false) {
      const page = listInstances(database, app, limit, after);
      expect(page.machines.length).toBeLessThanOrEqual(limit);
      listed.push(...page.machines.map((row) => ("zone" in row ? String(row["state"]) : "volume")));
      expect(listed.length + page.leftOut).toBe(machines.length + volumes);
      after = page.next;
    }
    const started = machines.filter((state) => state === "started").length;
    expect(listed.slice(0, started)).toEqual(Array(started).fill("started"));
    expect(listed.toSorted()).toEqual([...machines.map(String), ...Array<string>(volumes).fill("volume")].toSorted());
  });
  await fc.assert(property, { numRuns: 200 });
});

test("a token that no page has returned is refused", () => {
  for (const after of ["x", "", "AAAA"])
    expect(() => listInstances(database, "app-1", 1, after)).toThrow("not a valid page token");
});

test.each([0, 1, 3, 4, 10])("a scan of %i machines has the rows of the list, in pages of at most three", (count) => {
  const app = appWith(
    Array.from({ length: count }, (_, n) => STATES[n % STATES.length] ?? null),
    count >> 1,
  );
  const pages = [...scanInstances(database, app, 3)];
  const sorted = (rows: readonly object[]): string[] => rows.map((row) => JSON.stringify(row)).sort();
  expect(sorted(pages.flat())).toEqual(sorted(listInstances(database, app, 100).machines));
  expect(pages.length).toBe(Math.max(1, Math.ceil(count / 3) + Math.ceil((count >> 1) / 3)));
});

test("the census and a worker's report do not read long values", () => {
  const rows = ["short", "x".repeat(1_000_000)].map((meta, n) => ({
    table: "machines",
    values: { zone: "long", id: BigInt(n), app: "long", state: "started", worker: "iad-1", meta },
  }));
  expect(database.commit([{ kind: "rows", rows }], 1)[0]?.ok).toBe(true);
  const shortened = [
    { id: 0, state: "started", meta: "short" },
    { id: 1, state: "started", meta: null },
  ];
  for (const pageRows of [1, 2]) expect([...scanInstances(database, "long", pageRows)].flat()).toMatchObject(shortened);
  expect(machinesOn(database, "iad-1", 2).found.map(({ row }) => row)).toMatchObject(shortened);
});
