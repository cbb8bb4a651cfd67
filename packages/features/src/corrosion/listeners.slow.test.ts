/** Corrosion's HTTP API and admin socket at two real agents. */
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { eventually, type WholeAgent } from "@patina/daemon/testing";
import { resultOf } from "@patina/queries/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startAgent, urlOf } from "./testing/corrosion-agent.ts";
import { type Answer, CorrosionClient } from "./testing/corrosion-client.ts";

const TABLES = `
CREATE TABLE hosts (id TEXT NOT NULL PRIMARY KEY, info TEXT NOT NULL DEFAULT '{}', name TEXT AS (json_extract(info, '$.name')));
CREATE TABLE tasks (id TEXT NOT NULL PRIMARY KEY, host TEXT NOT NULL DEFAULT "", status TEXT, anything);
CREATE TABLE checks (host TEXT NOT NULL, task TEXT NOT NULL, result TEXT, PRIMARY KEY (host, task));
`;
const SCHEMA = `${TABLES} CREATE INDEX by_host ON tasks (host); DROP INDEX IF EXISTS older;`;
const ENDLESS = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n";

let here: WholeAgent;
let there: WholeAgent;
let client: CorrosionClient;

beforeAll(async () => {
  there = await startAgent(SCHEMA);
  here = await startAgent(SCHEMA, { seed: there });
  client = new CorrosionClient(here);
});

afterAll(async () => {
  client.close();
  await here.stop();
  await there.stop();
});

const subscription = (sql: string, query = "") => ({ path: `/v1/subscriptions${query}`, body: JSON.stringify(sql) });

async function overHttp1(agent: WholeAgent, path: string, body: string): Promise<Response> {
  return fetch(urlOf(agent) + path, { method: "POST", headers: { "content-type": "application/json" }, body });
}

test("numbers keep their type and all their digits, over both versions of HTTP", async () => {
  const live = await client.open(subscription("SELECT anything FROM tasks WHERE id LIKE 'n%'", "?skip_rows=true"));
  const values = ["2.0", "1766400000123456789", "1e-7", "[1,255]"];
  const inserts = values.map((value, i) => `["INSERT INTO tasks (id, anything) VALUES ('n${i}', ?)",[${value}]]`);
  expect((await overHttp1(here, "/v1/transactions", `[${inserts.join()}]`)).status).toBe(200);
  const answer = await client.post(
    "/v1/queries?timeout=0",
    "SELECT anything FROM tasks WHERE id LIKE 'n%' ORDER BY id",
  );
  expect(answer.text).toContain(values.map((value, i) => `{"row":[${i + 1},[${value}]]}\n`).join(""));
  await eventually(() => expect(live.text.match(/(?<=,\[).*(?=\],)/g)).toEqual(values));
  expect(live.text).not.toContain("columns");
});

test("the requests of `corrosion template` get rows, and then the change that makes it render again", async () => {
  const sql = "SELECT id FROM hosts WHERE id LIKE";
  await here.write("INSERT INTO hosts (id) VALUES ('tpl-b')");
  const headers = { accept: "application/json" };
  const render = async (statement: unknown): Promise<Answer[]> => {
    const first = await client.open({
      path: "/v1/subscriptions?skip_rows=false",
      headers,
      body: JSON.stringify(statement),
    });
    // A template that reads a result twice asks for it by its id.
    const path = `/v1/subscriptions/${String(first.headers["corro-query-id"])}?skip_rows=false`;
    return [first, await client.open({ method: "GET", path, headers })];
  };
  const statements = [`${sql} 'tpl-%'`, [`${sql} ?`, ["tpl-%"]], [`${sql} :id`, { ":id": "tpl-%" }]];
  const answers = (await Promise.all(statements.map(render))).flat();
  for (const answer of answers) await eventually(() => expect(answer.text).toContain("eoq"));
  await here.write("INSERT INTO hosts (id) VALUES ('tpl-a')");
  for (const answer of answers) {
    await eventually(() => expect(answer.text).toMatch(/"change":.*\n/));
    const lines = answer.text
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as { eoq?: { change_id: number } });
    const last = Number(lines[2]?.eoq?.change_id);
    // Its client takes no other field or line, and no gap in the numbers of changes.
    expect(lines).toEqual([
      { columns: ["id"] },
      { row: [1, ["tpl-b"]] },
      { eoq: { time: expect.any(Number), change_id: last } },
      { change: ["insert", 2, ["tpl-a"], last + 1] },
    ]);
    answer.stream.close();
  }
  await here.write("DELETE FROM hosts WHERE id LIKE 'tpl-%'");
});

test("text in double quotes is a string only where no column has its name", async () => {
  const { follower } = await client.follow(subscription('SELECT "status", anything FROM tasks WHERE id="q"'));
  const written = await client.post("/v1/transactions", [
    `INSERT INTO tasks ("id", "status") VALUES ("q", "status")`,
    `UPDATE tasks SET anything = "id" || "it's" || (SELECT max("result") IS NULL FROM checks) || "result" WHERE id = "q"`,
  ]);
  expect(written.status).toBe(200);
  await eventually(() => expect(follower.rows()).toEqual([`["status","qit's1result"]`]));
  expect((await client.post("/v1/queries", 'SELECT "id" FROM tasks WHERE id = "q"')).text).toContain('[1,["q"]]');
});

test("sorted and joined subscriptions follow the writes of another agent", async () => {
  const queries = [
    "SELECT id, info FROM hosts ORDER BY name",
    "SELECT t.id, t.status FROM tasks t JOIN hosts h ON h.id = t.host WHERE t.status = 'on'",
    `SELECT json_object('task', t.id, 'at', h.name) FROM tasks t LEFT JOIN hosts h ON h.id = t.host
     LEFT JOIN checks c ON c.host = h.id AND c.task = t.id WHERE t.status == 'on' AND (c.result IS NULL OR c.result = 'ok')`,
  ];
  const streams = await Promise.all(queries.map(async (sql) => client.follow(subscription(sql))));
  for (const sql of [
    "INSERT INTO tasks (id, host, status) VALUES ('t1', 'h1', 'on'), ('t2', 'h2', 'on')",
    `INSERT INTO hosts (id, info) VALUES ('h1', '{"name":"one"}'), ('h2', '{}')`,
    "INSERT INTO checks VALUES ('h1', 't1', 'failed')",
    "DELETE FROM checks",
    "DELETE FROM hosts WHERE id = 'h1'",
  ]) {
    await there.write(sql);
    const expected = queries.map((query) => resultOf(there.daemon.database.read(query)));
    await eventually(() => expect(streams.map(({ follower }) => follower.rows())).toEqual(expected));
  }
  const spaced = await client.open(subscription("SELECT id,   info\nFROM hosts ORDER BY name"));
  expect(spaced.headers["corro-query-id"]).toBe(streams[0]?.headers["corro-query-id"]);
});

test("updates name the keys that another agent has written, and both agents show the same versions", async () => {
  const updates = await client.open({ path: "/v1/updates/checks" });
  await there.write("INSERT INTO checks VALUES ('h', 't', 'ok')");
  await eventually(() => expect(updates.text.trim()).toBe('{"notify":["update",["h","t"]]}'));
  const deleted = await overHttp1(there, "/v1/transactions", '["DELETE FROM checks"]');
  const { actor_id: actor, version } = (await deleted.json()) as { actor_id: string; version: number };
  await eventually(() => expect(updates.text).toContain('{"notify":["delete",["h","t"]]}\n'));
  const versions = await client.post("/v1/queries", "SELECT lower(hex(site_id)), db_version FROM crsql_db_versions");
  expect(versions.text).toContain(`["${actor}",${version}]`);
  const health = await fetch(`${urlOf(here)}/v1/health`);
  expect(await health.json()).toMatchObject({ response: { gaps: 0, queue_size: 0 } });
});

test("clients that leave free their readers", async () => {
  for (let i = 0; i < 3; i++)
    (await client.open({ path: "/v1/queries?timeout=0", body: `"${ENDLESS}"` })).stream.destroy();
  expect((await client.post("/v1/table_stats", { tables: ["checks", "x"] })).text).toBe(
    '{"total_row_count":0,"invalid_tables":["x"]}',
  );
});

test.each([
  ["/v1/queries", '"BEGIN"', 400, "may not run BEGIN"],
  ["/v1/queries", `"ATTACH ':memory:' AS other"`, 400, "may not run ATTACH"],
  ["/v1/queries?timeout=soon", '"SELECT 1"', 400, "timeout"],
  ["/v1/queries", "[".repeat(100_000), 400, "Failed to parse"],
  ["/v1/queries", `"${"x".repeat(9 << 20)}"`, 413, "more than"],
  ["/v1/transactions", '["DROP TABLE tasks"]', 500, "sql-not-allowed"],
  ["/v1/subscriptions", '"SELECT random() FROM tasks"', 400, "random()"],
  ["/v1/subscriptions", `"SELECT 'open"`, 400, "unclosed"],
  ["/v1/updates/%zz", "", 400, "table not found"],
])("%s refuses bad request %# with the cause", async (path, body, status, cause) => {
  const answer = await client.open({ path, body });
  await answer.closed;
  expect([answer.status, answer.text]).toEqual([status, expect.stringContaining(cause)]);
});

test("bytes of no protocol end only their connection", async () => {
  const port = Number(new URL(urlOf(here)).port);
  for (const bytes of ["", "P", "PRI no preface at all, and more", "\u0016\u0003\u0001"]) {
    await text(connect(port, "127.0.0.1").end(bytes)).catch(() => "reset");
  }
  expect(await client.admin(Buffer.from("GET /"))).toMatchObject([
    { Error: { msg: expect.stringContaining("at most") } },
  ]);
  expect(await client.admin({ Cluster: { SetId: 1 } })).toMatchObject([
    { Error: { msg: expect.stringContaining("cluster.name") } },
  ]);
  expect(await client.admin({ Cluster: "MembershipStates" })).toMatchObject([
    { Log: { level: "info" } },
    { Json: { id: { addr: there.daemon.config.gossip.address } } },
    "Success",
  ]);
});

test("a subscription goes on by its id after a restart", async () => {
  const { follower, headers, closed } = await client.follow(subscription("SELECT count(*) FROM checks"));
  await eventually(() => expect(follower.changeId).toBeDefined());
  await here.restart();
  await closed;
  expect(follower.error).toBeUndefined();
  await there.write("INSERT INTO checks VALUES ('h', 'later', 'ok')");
  client = new CorrosionClient(here);
  const path = `/v1/subscriptions/${String(headers["corro-query-id"])}?from=${follower.changeId}`;
  await client.follow({ method: "GET", path }, follower);
  await eventually(() => expect([follower.rows(), follower.changes]).toEqual([["[1]"], 1]));
});

test("an edited schema directory is reported until a reload applies it to the cluster", async () => {
  const warnings = async ({ daemon }: WholeAgent): Promise<string> => (await fetch(`${daemon.apiUrl}/readyz`)).text();
  expect(await warnings(here)).not.toContain("is not in use");
  writeFileSync(join(here.dir, "schema/1.sql"), `${TABLES} DROP INDEX IF EXISTS by_host;`);
  writeFileSync(join(here.dir, "schema/2.sql"), "CREATE TABLE later (id TEXT NOT NULL PRIMARY KEY);");
  await eventually(async () => expect(await warnings(here)).toContain("is not in use"));
  expect(await client.admin("Reload")).toMatchObject([{ Log: { msg: "added table later" } }, "Success"]);
  await eventually(async () => expect(await warnings(there)).toContain("differs from version 1"));
  await eventually(async () => expect(await warnings(here)).not.toContain("is not in use"));
  expect(there.daemon.database.read("SELECT name FROM sqlite_schema WHERE name IN ('later', 'by_host')")).toEqual([
    ["later"],
  ]);
});
