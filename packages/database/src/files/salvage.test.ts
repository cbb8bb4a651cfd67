/**
 * A salvage file has everything that a restore would lose. It is written completely or not at all, whatever an earlier
 * attempt left.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { SqlValue } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import { ReplicatedDatabase } from "../replicated-database.js";
import { salvage, type SalvagedRow } from "./salvage.js";

const dir = mkdtempSync(join(tmpdir(), "patina-salvage-"));
afterAll(() => rmSync(dir, { recursive: true }));

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, r REAL, n NUMERIC);";

function open(path: string): ReplicatedDatabase {
  const cluster = { name: "iad", generation: 1 };
  return new ReplicatedDatabase({
    path,
    cluster,
    node: "1".repeat(32),
    newDbId: () => "a".repeat(16),
    schemaSql: SCHEMA,
  });
}

test("ignores the incomplete file of a killed attempt", () => {
  const path = join(dir, "state.db");
  const database = open(path);
  const rows = Array.from({ length: 100 }, (_, n) => ({ table: "t", values: { id: `k${n}` } }));
  database.commit([{ kind: "rows", rows }], 1_790_000_000_000);
  database.close();
  const target = join(dir, "salvage.ndjson");
  writeFileSync(target, '{"table":"t","val');
  writeFileSync(`${target}.part`, '{"table":"t"');
  expect(salvage(path, new Map(), target)).toBe(100);
  const lines = readFileSync(target, "utf8").trimEnd().split("\n");
  expect(lines.map((line) => (JSON.parse(line) as SalvagedRow).table)).toEqual(Array<string>(100).fill("t"));
  expect(readdirSync(dir).filter((name) => name.endsWith(".part"))).toEqual([]);
});

test("writes an empty column as null", () => {
  const [path, target] = [join(dir, "nulls.db"), join(dir, "nulls.ndjson")];
  const database = open(path);
  database.commit([{ kind: "rows", rows: [{ table: "t", values: { id: "k", n: 5n } }] }], 1_790_000_000_000);
  database.close();
  expect(salvage(path, new Map(), target)).toBe(1);
  const { values } = JSON.parse(readFileSync(target, "utf8")) as SalvagedRow;
  expect(values).toEqual({ id: "k", r: null, n: 5 });
});

test("writes an infinity as a value that can be read back", () => {
  const [path, target] = [join(dir, "infinite.db"), join(dir, "infinite.ndjson")];
  const database = open(path);
  const put = (values: Record<string, SqlValue>): void => {
    expect(database.commit([{ kind: "rows", rows: [{ table: "t", values }] }], 1_790_000_000_000)[0]).toMatchObject({
      ok: true,
    });
  };
  put({ id: "k", r: Infinity, n: -Infinity });
  expect(salvage(path, new Map(), target)).toBe(1);
  const { values } = JSON.parse(readFileSync(target, "utf8")) as SalvagedRow;
  expect(values).toEqual({ id: "k", r: "9e999", n: "-9e999" });
  put({ ...values, id: "again" });
  expect(database.read("SELECT r, n FROM t")).toEqual([
    [Infinity, -Infinity],
    [Infinity, -Infinity],
  ]);
  database.close();
});

test("reads a database of the first release that no later one has opened", () => {
  const [path, target] = [join(dir, "released.db"), join(dir, "released.ndjson")];
  new Database(path).exec(readFileSync(new URL("../testing/format-2.sql", import.meta.url), "utf8")).close();
  salvage(path, new Map(), target);
  const rows = readFileSync(target, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as SalvagedRow);
  expect(rows.find(({ values }) => values["id"] === "l1")).toMatchObject({ table: "leases", epoch: 1 });
});
