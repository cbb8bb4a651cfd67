/**
 * A salvage file has everything that a restore would lose. It is written completely or not at all, whatever an earlier
 * attempt left.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseHoldings, hlcFromMs, type SqlValue } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import { ReplicatedDatabase } from "../replicated-database.ts";
import { encodeBody } from "../rows/body-codec.ts";
import { encodeKey } from "../rows/row-codec.ts";
import { countRowsSinceCheckpoint } from "./count-rows.ts";
import { salvage, type SalvagedRow } from "./salvage.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-salvage-"));
afterAll(() => rmSync(dir, { recursive: true }));

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, r REAL, n NUMERIC);";

function open(path: string, schemaSql = SCHEMA): ReplicatedDatabase {
  const cluster = { name: "iad", generation: 1 };
  return new ReplicatedDatabase({
    path,
    cluster,
    node: "1".repeat(32),
    newDbId: () => "a".repeat(16),
    schemaSql,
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

test("the count agrees with the saved rows, also if the checkpoint has gaps", () => {
  const path = join(dir, "counted.db");
  const database = open(path);
  const write = (ids: string, deleted = false) => {
    const rows = ids.split("").map((id) => ({ table: "t", values: { id }, deleted }));
    database.commit([{ kind: "rows", rows }], 1_790_000_000_000);
  };
  for (const ids of ["abc", "de", "fg", "hi"]) write(ids);
  write("ad", true);
  const { origin } = database;
  database.close();
  for (const [held, rows] of Object.entries({ "1": 7, "1-2,4": 4, "1-4": 2, "1-5": 0 })) {
    const since = parseHoldings({ [origin]: held });
    expect(countRowsSinceCheckpoint(path, since), held).toEqual(rows === 0 ? {} : { t: rows });
    expect(salvage(path, since, `${path}.ndjson`), held).toBe(rows);
  }
});

function salvageDamaged(path: string): { ids: unknown[]; skipped: number } {
  let skipped = 0;
  salvage(path, new Map(), `${path}.ndjson`, { onUnreadable: () => skipped++ });
  const lines = readFileSync(`${path}.ndjson`, "utf8").trimEnd().split("\n");
  return { ids: lines.map((line) => (JSON.parse(line) as SalvagedRow).values["id"]), skipped };
}

test("skips malformed rows and changes, and saves the rows around them", () => {
  const path = join(dir, "malformed.db");
  const database = open(path);
  const [origin, hlc] = ["2".repeat(48), hlcFromMs(1_790_000_000_000)];
  const keys = [encodeKey(["a"]), Uint8Array.of(255), encodeKey(["two", "columns"]), encodeKey(["b"])];
  const rows = keys.map((key) => ({ table: "t", key, epoch: 0, hlc, state: Uint8Array.of(0) }));
  database.apply([
    { origin, version: 1, hlc, body: Uint8Array.of(255) },
    { origin, version: 2, hlc, body: encodeBody(rows, hlc) },
  ]);
  database.close();
  expect(salvageDamaged(path)).toEqual({ ids: ["a", "b"], skipped: 3 });
  expect(countRowsSinceCheckpoint(path, new Map())).toEqual({ t: 2 });
});

test("saves the other tables if one is corrupt", () => {
  const path = join(dir, "corrupt.db");
  const database = open(path, `${SCHEMA} CREATE TABLE bad (id TEXT NOT NULL PRIMARY KEY);`);
  for (const [n, table] of ["t", "bad", "t", "t", "bad", "t"].entries())
    database.commit([{ kind: "rows", rows: [{ table, values: { id: `k${n}` } }] }], 1_790_000_000_000);
  database.close();
  const db = new Database(path);
  const page = Number(db.prepare("SELECT rootpage FROM sqlite_schema WHERE name = '_patina_rows_bad'").pluck().get());
  const pageBytes = Number(db.pragma("page_size", { simple: true }));
  db.close();
  writeFileSync(path, readFileSync(path).fill(255, (page - 1) * pageBytes, page * pageBytes));
  expect(salvageDamaged(path)).toEqual({ ids: ["k0", "k2", "k3", "k5"], skipped: 2 });
  expect(() => countRowsSinceCheckpoint(path, new Map())).toThrow("malformed");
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
