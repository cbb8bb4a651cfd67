/** PostgreSQL's clients at a real agent: node-postgres, psql, and the kinds of SQL that Grafana generates. */
import { execFile } from "node:child_process";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { needs } from "@patina/base/testing";
import { eventually, type WholeAgent } from "@patina/daemon/testing";
import pg from "pg";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startAgent } from "./testing/postgres-agent.ts";

const SCHEMA = `
CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY, user TEXT DEFAULT 'nobody', size INTEGER, load REAL, done BOOLEAN, data BLOB, at TIMESTAMP);
CREATE TABLE "Odd name" (id INTEGER NOT NULL PRIMARY KEY);
CREATE TABLE loose (id INTEGER NOT NULL PRIMARY KEY, anything, n INTEGER, at TIMESTAMP, written TEXT);
CREATE VIEW open_jobs AS SELECT id FROM jobs WHERE NOT done;
`;
const NUMBERS = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

let agent: WholeAgent;
let client: pg.Client;

beforeAll(async () => {
  agent = await startAgent(SCHEMA);
  await agent.write(`INSERT INTO jobs VALUES ('007', 'ann', 9007199254740993, 0.5, 1, x'01ff', '2026-03-01 10:00:30'),
    ('7', 'Bob', 2, NULL, 0, NULL, '2026-03-01 12:00:00')`);
  await agent.write(
    `INSERT INTO loose VALUES (1, 5, 'many', 1700000000, '2026-03-01 10:00:30'), (2, 'a', 2, '', NULL)`,
  );
  client = new pg.Client({ host: "127.0.0.1", port: agent.port, user: "anyone" });
  await client.connect();
});

afterAll(async () => {
  await client.end();
  await agent.stop();
});

async function rowsOf(sql: string, values: unknown[] = []): Promise<unknown[][]> {
  return (await client.query({ text: sql, values, rowMode: "array" })).rows;
}

test("values arrive with their types, and expressions under PostgreSQL's names", async () => {
  const { rows } = await client.query("SELECT *, count(*), load::text AS t FROM public.jobs WHERE id = $1", ["007"]);
  const at = new Date("2026-03-01T10:00:30Z");
  const row = { id: "007", user: "ann", size: "9007199254740993", load: 0.5, done: true, data: Buffer.of(1, 255), at };
  expect(rows).toEqual([{ ...row, count: "1", t: "0.5" }]);
});

test.each<[string, unknown[], unknown[][]]>([
  ["SELECT user FROM jobs WHERE id = $1", ["7"], [["Bob"]]],
  ["SELECT count(*) FROM jobs HAVING count(*) > $1 LIMIT $1", [1], [["2"]]],
  [
    "SELECT id FROM jobs WHERE size = ANY($1) AND user = ANY($2::text[])",
    [
      [2, 3],
      ["Bob", 'a"b'],
    ],
    [["7"]],
  ],
  ["SELECT id FROM jobs WHERE done = $2 AND data = $1", [Buffer.of(1, 255), true], [["007"]]],
  ["SELECT id FROM jobs j WHERE j.user ~* '^b' AND user !~ '^b' AND user ILIKE 'b%'", [], [["7"]]],
  [
    "SELECT CASE WHEN 1 THEN '5' END::int + 1, ~1, 1e-2, '::int $1', '{\"a\":2}' ->> 'a'",
    [],
    [["6", "-2", 0.01, "::int $1", "2"]],
  ],
  ["SELECT 'true' = $1", ["true"], [[true]]],
  ["SELECT [id], `size` FROM jobs WHERE done == 0 AND user GLOB 'B*' AND load IS NULL LIMIT 0, 1", [], [["7", "2"]]],
  [
    "SELECT sum(size > 1), total(load), ifnull(min(load), 0), max(1, 1.5), printf('%03d', 7) FROM jobs",
    [],
    [["2", 0.5, 0.5, 1.5, "007"]],
  ],
  ["SELECT size * 2 AS twice FROM jobs WHERE twice = 4 AND at > datetime('2026-03-02', '-1 day')", [], [["4"]]],
  ["SELECT key, value FROM json_each('{\"a\":1}') WHERE value = json_extract('[1]', '$[0]')", [], [["a", "1"]]],
  [
    "SELECT anything, n::text, at::text FROM loose ORDER BY id",
    [],
    [
      ["5", "many", "1700000000"],
      ["a", "2", ""],
    ],
  ],
  ["SELECT id, to_timestamp(at::bigint) FROM loose WHERE anything = $1", [5], [["1", new Date(1_700_000_000_000)]]],
  [
    "SELECT extract(epoch from written) FROM loose WHERE written BETWEEN '2026-03-01T09:00:00Z' AND '2026-03-01T11:00:00Z'",
    [],
    [[Date.UTC(2026, 2, 1, 10, 0, 30) / 1000]],
  ],
  ["SHOW TIME ZONE", [], [["UTC"]]],
  ["SET application_name = 'repeatable-job'", [], []],
  ["SHOW server_version", [], [["14.0"]]],
  ["-- ping", [], []],
  ["SELECT current_setting('server_version_num')::int/100", [], [["1400"]]],
  ["SELECT extversion FROM pg_extension", [], []],
  [
    `SELECT floor(extract(epoch from at)/60)*60 AS "time" FROM jobs WHERE at BETWEEN '2026-03-01T09:00:00.5Z' AND '2026-03-01T11:00:00Z'`,
    [],
    [[Date.UTC(2026, 2, 1, 10) / 1000]],
  ],
  [
    `SELECT quote_ident(table_name) FROM information_schema.tables WHERE table_schema IN (
       SELECT coalesce(trim(path[n]), user) FROM generate_series(1, array_upper(string_to_array('a,b', ','), 1)) as n,
       string_to_array(current_setting('search_path'), ',') path) ORDER BY 1`,
    [],
    [['"Odd name"'], ["jobs"], ["loose"], ["open_jobs"]],
  ],
  [
    `SELECT column_name, data_type FROM information_schema.columns WHERE table_name = (parse_ident('public."Odd name"'))[2]`,
    [],
    [["id", "bigint"]],
  ],
])("%s", async (sql, values, expected) => {
  expect(await rowsOf(sql, values)).toEqual(expected);
});

test("counts and casts have their types also without rows", async () => {
  const { fields } = await client.query("SELECT user, count(*), sum(size)::float FROM jobs WHERE 0 GROUP BY user");
  expect(fields.map(({ dataTypeID }) => dataTypeID)).toEqual([25, 20, 701]);
});

test("a prepared statement runs again, and its rows can be fetched in parts", async () => {
  for (const count of [3, 2500]) {
    const query = {
      name: "numbers",
      text: `${NUMBERS} SELECT i, zeroblob(400) FROM n LIMIT $1`,
      values: [count],
      rows: 700,
    };
    const { rows } = await client.query<{ i: string }>(query);
    expect(rows.map(({ i }) => Number(i))).toEqual(Array.from({ length: count }, (_, i) => i + 1));
  }
});

test.each([
  ["DELETE FROM jobs", "25006"],
  ["WITH x AS (SELECT 1) DELETE FROM jobs", "25006"],
  ["SELECT 1; PRAGMA query_only = 0", "25006"],
  ["SELECT * FROM nowhere", "42P01"],
  ["SELECT (1", "42601"],
  ["SELECT json('no')", "22000"],
  ["SELECT 10ms", "42601"],
  ["SELECT n FROM loose", "42804"],
  ["SELECT at FROM loose", "0A000"],
  ["SAVEPOINT outside", "25P01"],
  ["BEGIN ISOLATION LEVEL SERIALIZABLE", "0A000"],
  ["SELECT user + 1 FROM jobs", "22P02"],
  ["SELECT written - written FROM loose", "22P02"],
])("%s fails with %s, and the connection goes on", async (sql, code) => {
  await expect(client.query(sql)).rejects.toMatchObject({ code });
  expect(await rowsOf("SELECT count(*) FROM jobs")).toEqual([["2"]]);
});

test.each([
  ["parentheses", `SELECT ${"(".repeat(5000)}1`],
  ["operators", `SELECT 1${" + 1".repeat(5000)}`],
  ["unions", `SELECT 1${" UNION SELECT 1".repeat(5000)}`],
  ["tokens", `SELECT 1 IN (1${",1".repeat(100_000)})`],
])("a statement with too many %s is refused", async (_name, sql) => {
  await expect(client.query(sql)).rejects.toMatchObject({ code: "54001" });
});

test("a prepared statement fails once the schema gives it other columns", async () => {
  const changing = await startAgent("CREATE VIEW changing AS SELECT 1 AS a;");
  const own = new pg.Client({ host: "127.0.0.1", port: changing.port, user: "anyone" });
  await own.connect();
  onTestFinished(async () => {
    await own.end();
    await changing.stop();
  });
  const query = { name: "all", text: "SELECT * FROM changing" };
  expect((await own.query(query)).rows).toEqual([{ a: "1" }]);
  const body = JSON.stringify({ sql: "CREATE VIEW changing AS SELECT 0.5 AS a;" });
  const headers = { "content-type": "application/json" };
  const answer = await fetch(`${changing.daemon.apiUrl}/v1/schema`, { method: "POST", headers, body });
  expect(answer.status, await answer.text()).toBe(200);
  await eventually(async () => expect((await own.query(query.text)).rows).toEqual([{ a: 0.5 }]));
  await expect(own.query(query)).rejects.toMatchObject({ code: "0A000" });
});

test("a transaction that has failed takes nothing but its end", async () => {
  await client.query("BEGIN; SET application_name = 'test'");
  await expect(client.query("SELECT nope, $1", [1])).rejects.toMatchObject({ code: "42703" });
  await expect(client.query("SELECT 1")).rejects.toMatchObject({ code: "25P02" });
  expect((await client.query("COMMIT")).command).toBe("ROLLBACK");
});

test("another connection cancels a query with its key", async () => {
  const { processID, secretKey } = client as unknown as { processID: number; secretKey: number };
  const request = Buffer.from(Int32Array.of(16, 80_877_102, processID, secretKey).buffer).swap32();
  let error: unknown;
  client.query(`${NUMBERS} SELECT max(i) FROM n`).catch((thrown: unknown) => (error = thrown));
  await eventually(async () => {
    await text(connect(agent.port, "127.0.0.1").end(request));
    expect(error).toMatchObject({ code: "57014" });
  });
});

test("bytes of another protocol get an error", async () => {
  const socket = connect(agent.port, "127.0.0.1");
  socket.write("GET / HTTP/1.1\r\n\r\n");
  expect(await text(socket)).toContain("08P01");
});

test.for([
  ["SELECT id, done FROM jobs ORDER BY id", "007|t\n7|f\n"],
  ["\\dt", "public|Odd name|table|patina\npublic|jobs|table|patina\n"],
  ["\\dv+ open*", "public|open_jobs|view|patina"],
  ["\\d jobs", "id|text||not null|\nuser|text|||'nobody'\nsize|bigint|||\n"],
  ["\\dt+ jobs", "public|jobs|table|patina|permanent"],
  ["\\d open_jobs", "id|text|||\n"],
  ["\\dn", "public|patina\n"],
  ["\\l", "patina|patina|UTF8"],
] as const)("psql runs %s", needs("psql"), async ([command, expected]) => {
  const { stdout } = await promisify(execFile)("psql", [
    "-XAtw",
    "-h",
    "127.0.0.1",
    "-p",
    `${agent.port}`,
    "-c",
    command,
  ]);
  expect(stdout).toContain(expected);
});
