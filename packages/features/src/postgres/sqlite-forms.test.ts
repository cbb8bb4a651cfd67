/** Queries in SQLite's SQL keep the answers that the listener of release b5eda3d gave. */
import { readFileSync } from "node:fs";
import pg from "pg";
import { beforeAll, expect, test } from "vitest";
import { FLEET_ROWS, FLEET_SCHEMA } from "./testing/fleet-rows.ts";
import { startAgent } from "./testing/postgres-agent.ts";

const CASES = readFileSync(new URL("testing/sqlite-forms.sql", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => line !== "" && !line.startsWith("--"))
  .map((line) => line.split(" -- "));

let client: pg.Client;

beforeAll(async () => {
  const agent = await startAgent(`${FLEET_SCHEMA}
CREATE VIEW paths AS SELECT meta ->> '$.port' AS port, meta ->> 'port' = 80 AS plain FROM machines;`);
  for (const rows of FLEET_ROWS) await agent.write(rows);
  client = new pg.Client({ host: "127.0.0.1", port: agent.port, user: "anyone" });
  await client.connect();
  return async () => {
    await client.end();
    await agent.stop();
  };
});

async function answerTo(text: string, ...values: unknown[]): Promise<string> {
  const { rows } = await client.query({ text, values, types: { getTypeParser: () => String }, rowMode: "array" });
  return rows
    .map((row) => row.join("|"))
    .join("; ")
    .trim();
}

test.for(CASES)("%s", async ([sql = "", expected]) => {
  expect(await answerTo(sql)).toBe(expected);
});

test("a path, and the number that a member is compared with, may be parameters", async () => {
  expect(
    await answerTo("SELECT meta ->> $1 FROM machines WHERE meta ->> '$.port' > $2 AND cpus < 8", "$.team.name", 90),
  ).toBe("core");
  expect(await answerTo("SELECT id FROM machines WHERE meta ->> 'port' = $1::int", 80)).toBe("m1");
  expect(await answerTo("SELECT id FROM machines WHERE meta ->> '$.port' = ANY($1::int[])", [80])).toBe("m1");
});

test("a member in a view equals its text and its number", async () => {
  expect(await answerTo("SELECT plain FROM paths WHERE port = '80' AND port = 80")).toBe("1");
});

test("SQLite's own tables describe the schema as it was declared", async () => {
  expect(await answerTo("SELECT name FROM pragma_table_info('apps') WHERE pk > 0")).toBe("app");
  expect(await answerTo("SELECT type FROM sqlite_master WHERE name = $1", "apps")).toBe("table");
});
