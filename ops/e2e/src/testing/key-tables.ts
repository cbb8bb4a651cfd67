/** Tables whose keys can be equal without having the same bytes, for tests with real agents. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Fleet, type Host, outputOf, succeeds, until } from "@patina/testkit";
import { WITHIN_MS } from "./replicas.ts";

const TABLES = `
  CREATE TABLE numbers (k BLOB NOT NULL PRIMARY KEY, v TEXT);
  CREATE TABLE names (k TEXT COLLATE NOCASE NOT NULL, v TEXT, PRIMARY KEY (k COLLATE BINARY));`;

export async function addKeyTables(fleet: Fleet): Promise<void> {
  const { sql } = await fleet.client("iad-1").request<{ sql: string }>("/v1/schema");
  const file = join(fleet.dir, "schema.sql");
  writeFileSync(file, sql + TABLES);
  await outputOf(fleet.patina("schema", "apply", file, "--region", "iad"));
  for (const { name, client } of fleet.hosts("iad"))
    await until(`${name} has the tables`, async () => succeeds(client.query("SELECT 1 FROM names")), WITHIN_MS);
}

/** Returns texts such as `1.0 a`. */
export async function keyRows({ client }: Host, table: "numbers" | "names"): Promise<string[]> {
  const { rows } = await client.query(`SELECT quote(k) || ' ' || v FROM ${table} ORDER BY k COLLATE BINARY`);
  return rows.map(String);
}
