/** `patina query` over regions whose schemas differ. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EXIT } from "@patina/base";
import { type Fleet, outputOf } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-query-"));
let fleet: Fleet;

async function addTables(region: string, columnsByTable: Readonly<Record<string, readonly string[]>>): Promise<void> {
  const client = fleet.client(`${region}-1`);
  const { sql } = await client.request<{ sql: string }>("/v1/schema");
  const tables = Object.entries(columnsByTable).map(
    ([table, columns]) =>
      `CREATE TABLE ${table} (id TEXT NOT NULL PRIMARY KEY, ${columns.map((name) => `${name} TEXT`).join(", ")});`,
  );
  const file = join(dir, `${region}.sql`);
  writeFileSync(file, [sql, ...tables].join("\n"));
  await outputOf(fleet.patina("schema", "apply", file, "--region", region));
  await client.transact(Object.keys(columnsByTable).map((table) => `INSERT INTO ${table} (id) VALUES ('${region}')`));
}

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, fra: 1, iad: 1 });
  await addTables("fra", { notes: ["title"], spelt: ["title"], extended: ["title", "body"], wider: ["title"] });
  await addTables("iad", { notes: ["body"], spelt: ["Title"], extended: ["title"], wider: ["title", "body"] });
});
afterAll(async () => {
  await fleet.stop();
  rmSync(dir, { recursive: true });
});

async function query(sql: string): Promise<object> {
  const { status, stdout } = await fleet.patina("query", "--all", sql, "-o", "json");
  return { status, ...(JSON.parse(stdout) as object) };
}

test("a region with other columns is reported as missing, and its rows are left out", async () => {
  expect(await query("SELECT * FROM notes")).toEqual({
    status: EXIT.unreachable,
    columns: ["region", "id", "title"],
    rows: [["fra", "fra", null]],
    answered: ["fra"],
    missing: [{ region: "iad", reason: "its columns are id, body" }],
  });
});

test.each([
  ["SELECT id FROM notes", ["id"]],
  ["SELECT * FROM notes WHERE id = 'fra'", ["id", "title"]],
  ["SELECT * FROM notes WHERE id = 'iad'", ["id", "body"]],
  ["SELECT * FROM notes WHERE id = 'absent'", ["id", "title"]],
  ["SELECT title FROM spelt", ["title"]],
  ["SELECT * FROM wider", ["id", "title", "body"]],
  ["SELECT * FROM extended", ["id", "title", "body"]],
])("%s succeeds, because every value has the right heading", async (sql, columns) => {
  expect(await query(sql)).toMatchObject({
    status: EXIT.ok,
    columns: ["region", ...columns],
    answered: ["fra", "iad"],
  });
});
