/** One agent from the outside: its HTTP API, its database file in sqlite3, and its messages when it cannot start. */
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import { type Fleet, type Host, runAgent, runCommand, runPatina, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { lines, send, STREAM } from "../testing/rows.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
});

afterAll(async () => fleet.stop());

const agent = (): Host => fleet.host("iad-1");

async function curl(path: string, body?: unknown): Promise<{ status: number; text: string }> {
  const data = body === undefined ? [] : ["-d", typeof body === "string" ? body : JSON.stringify(body)];
  const own = (ending: string): string => join(fleet.identity, `iad.${ending}`);
  const tls = ["--cacert", own("ca.crt"), "--cert", own("crt"), "--key", own("key")];
  const { stdout } = await runCommand("curl", [
    "-sS",
    ...tls,
    "-m",
    "20",
    "-w",
    "\n%{http_code}",
    ...data,
    agent().api + path,
  ]);
  const lines = stdout.split("\n");
  return { status: Number(lines.pop()), text: lines.join("\n") };
}

test("a program may send its whole table in one list, since only the rows that change count", async () => {
  const own = await startQuietFleet({ iad: 1 });
  onTestFinished(async () => own.stop());
  const [host, count] = [own.host("iad-1"), 50_400];
  await send(host, "PUT", lines("whole", count), STREAM);
  const withCpus = (changed: number): object[] =>
    Array.from({ length: count }, (_, n) => ({ id: `whole-${n}`, app: "whole", ...(n < changed && { cpus: 7 }) }));
  expect(await send(host, "PUT", withCpus(1))).toMatchObject({ status: 200, rows_changed: 1 });
  expect(await send(host, "PUT", withCpus(10_002))).toMatchObject({ status: 413, code: "transaction-too-large" });
});

describe("the HTTP API", () => {
  test("answers a transaction in Corrosion's format, and streams a query as NDJSON", needs("curl"), async () => {
    const statements = [
      "INSERT INTO machines (id, app) VALUES ('c0', 'curl')",
      ["INSERT INTO machines (id, app, cpus) VALUES (?, ?, ?)", ["c1", "curl", 4]],
      {
        query: "UPDATE machines SET state = :state WHERE app = :app",
        named_params: { ":state": "started", app: "curl" },
      },
    ];
    const written = JSON.parse((await curl("/v1/transactions", statements)).text) as Record<string, unknown>;
    expect(written["results"]).toMatchObject([{ rows_affected: 1 }, { rows_affected: 1 }, { rows_affected: 2 }]);
    expect(written["version"]).toBe(3); // The agent used the first two to register itself and to name its worker.
    expect(written["actor_id"]).toMatch(/^[0-9a-f]{48}$/);
    const { text } = await curl("/v1/queries", ["SELECT id, cpus FROM machines WHERE app = ? ORDER BY id", ["curl"]]);
    const events = text
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    expect(events.slice(0, 3)).toEqual([{ columns: ["id", "cpus"] }, { row: [1, ["c0", 0]] }, { row: [2, ["c1", 4]] }]);
    expect(events[3]).toHaveProperty("eoq.time");
  });

  test("writes and deletes whole rows, and creates no version for an unchanged row", async () => {
    const client = agent().client;
    const put = (body: unknown) => client.request("/v1/tables/machines/rows", { method: "PUT", body });
    const rows = [
      { id: "o1", app: "objects", cpus: 4 },
      { id: "o2", app: "objects" },
    ];
    expect(await put(rows)).toMatchObject({ rows_changed: 2 });
    expect(await put(rows)).toMatchObject({ rows_changed: 0, version: null });
    expect(await put({ id: "o1", app: "objects", cpus: 8 })).toMatchObject({ rows_changed: 1 });
    await expect(put({ id: "o3", nothing: 1 })).rejects.toMatchObject({ code: "sql-error" });
    await expect(put({ app: "objects" })).rejects.toMatchObject({ code: "bad-request" });
    await expect(put([])).rejects.toMatchObject({ code: "bad-request" });
    const gone = await client.request("/v1/tables/machines/rows", {
      method: "DELETE",
      body: [{ id: "o2" }, { id: "none" }],
    });
    expect(gone).toMatchObject({ rows_changed: 1 });
    const { rows: left } = await client.query("SELECT id, cpus, state FROM machines WHERE app = 'objects'");
    expect(left).toEqual([["o1", 8, "created"]]);
  });

  test.each([
    ["/v1/transactions", [], 400, "bad-request"],
    ["/v1/transactions", "no json", 400, "bad-request"],
    ["/v1/transactions", ["DROP TABLE machines"], 403, "sql-not-allowed"],
    ["/v1/transactions", ["INSERT INTO machines (id) VALUES ('bad'), (NULL)"], 400, "sql-error"],
    ["/v1/transactions", ["INSERT INTO machines (id, state) VALUES ('bad', 'flying')"], 400, "sql-error"],
    ["/v1/queries", '"DELETE FROM machines"', 403, "sql-not-allowed"],
    ["/v1/queries", '"SELECT 1; SELECT 2"', 403, "sql-not-allowed"],
    ["/v1/queries", '"PRAGMA user_version"', 403, "sql-not-allowed"],
    ["/v1/queries", '"SELECT nothing FROM machines"', 400, "sql-error"],
    ["/v1/queries", "\"ATTACH 'x' AS y\"", 403, "sql-not-allowed"],
    ["/v1/subscriptions", '"SELECT random() FROM machines"', 400, "subscription-unsupported"],
    ["/v1/subscriptions/none", undefined, 404, "subscription-unknown"],
    ["/v1/checkpoints/none", undefined, 404, "checkpoint-unknown"],
    ["/v1/apps/nobody/instances", undefined, 404, "app-absent"],
    ["/v1/nothing", undefined, 404, "bad-request"],
  ])("answers %s with %j by %i %s", needs("curl"), async (path, body, status, code) => {
    const answer = await curl(path, body);
    expect(JSON.parse(answer.text)).toMatchObject({ status, code, type: `urn:patina:error:${code}` });
    expect(answer.status).toBe(status);
    const { rows } = await agent().client.query("SELECT id FROM machines WHERE id = 'bad'");
    expect(rows).toEqual([]);
  });

  test("refuses an oversized body before reading it", needs("curl"), async () => {
    const path = join(fleet.dir, "large.json");
    writeFileSync(path, JSON.stringify(["x".repeat(9 << 20)]));
    expect((await curl("/v1/transactions", `@${path}`)).status).toBe(413);
  });

  test("stops a query at its deadline and continues to answer", needs("curl"), async () => {
    const endless = '"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"';
    const slow = await curl("/v1/queries?timeout=0.3", endless);
    expect(slow.text).toContain("sql-deadline");
    expect((await curl("/v1/queries", '"SELECT 1"')).status).toBe(200);
  });

  test("sends a subscriber the present rows, then every change", async () => {
    const client = agent().client;
    const events = client.events("/v1/subscriptions", {
      method: "POST",
      body: "SELECT id, state FROM machines WHERE app = 'live'",
      timeoutMs: 0,
    });
    const seen: Record<string, unknown>[] = [];
    const reading = (async () => {
      for await (const event of events) {
        seen.push(event);
        if (seen.length === 4) break;
      }
    })();
    await until("the present rows have arrived", async () => seen.some((event) => event["eoq"] !== undefined));
    await client.transact(["INSERT INTO machines (id, app) VALUES ('l1', 'live')"]);
    await until("the insert is through", async () => seen.length === 3);
    await client.transact(["DELETE FROM machines WHERE id = 'l1'"]);
    await reading;
    const { change_id: last } = must(seen[1], "the end of the initial rows")["eoq"] as { change_id: number };
    expect(seen.slice(2)).toEqual([
      { change: ["insert", 1, ["l1", "created"], last + 1] },
      { change: ["delete", 1, ["l1", "created"], last + 2] },
    ]);
  });

  test("answers health, digest, members, schema and metrics", needs("curl"), async () => {
    for (const path of ["/livez", "/readyz", "/v1/digest", "/v1/members", "/v1/schema"]) {
      expect((await curl(path)).status, path).toBe(200);
    }
    const { text } = await curl("/metrics");
    expect(text).toContain("patina_divergence_total 0");
    expect(text).toContain('patina_members{state="alive"} 1');
  });
});

test("the database file shows plain rows in sqlite3", needs("sqlite3"), async () => {
  await agent().client.transact(["INSERT INTO machines (id, app) VALUES ('s1', 'plain')"]);
  const sql = "SELECT * FROM machines WHERE app = 'plain' LIMIT 3";
  const { stdout } = await runCommand("sqlite3", ["-header", join(agent().nodeDir, "state.db"), sql]);
  expect(stdout.split("\n").slice(0, 2)).toEqual([
    "id|app|worker|state|role|address|cpus|memory_mb|gpus|updated_ms|tags|meta",
    "s1|plain||created|||0|0|0|0||",
  ]);
});

describe("an agent that cannot start", () => {
  let serial = 0;

  async function start(change: (toml: string) => string, dir = join(fleet.dir, `wrong-${serial++}`)) {
    mkdirSync(dir, { recursive: true });
    const port = await freePorts(2);
    const toml = `node_dir = "${join(dir, "node")}"
[cluster]
name = "iad"
[gossip]
address = "127.0.0.1:${port}"
insecure = true
[api]
address = "127.0.0.1:${port + 1}"
`;
    const path = join(dir, "agent.toml");
    writeFileSync(path, change(toml));
    return runAgent("regional", path);
  }

  test.each([
    [
      "with a misspelled section of its configuration",
      (toml: string) => toml.replace("[cluster]", "[cluter]"),
      "config-invalid",
      "cluster",
    ],
    [
      "without encryption and without `insecure`",
      (toml: string) => toml.replace("insecure = true", ""),
      "config-invalid",
      "insecure = true",
    ],
    [
      "without encryption on a network address",
      (toml: string) =>
        toml.replace(/address = "127[^"]*"/, 'address = "0.0.0.0:19999"\nadvertise = "127.0.0.1:19999"'),
      "config-invalid",
      "insecure_force",
    ],
    [
      "with its API on a network address, but without `api.access`",
      (toml: string) =>
        toml.replace(/address = "127[^"]*"\n$/, 'address = "0.0.0.0:19999"\nadvertise = "http://a:1"\n'),
      "config-invalid",
      "To admit every caller, add the line",
    ],
    [
      "with a missing schema file",
      (toml: string) => `${toml}[schema]\npaths = ["/nothing.sql"]\n`,
      "schema-invalid",
      "schema.paths",
    ],
  ])("%s names the reason and exits with 78", async (_what, change, code, hint) => {
    const { status, stderr } = await start(change);
    expect(stderr).toContain(code);
    expect(stderr).toContain(hint);
    expect(status).toBe(78);
  });

  test.each([
    ["CREATE TABLE t (id TEXT PRIMARY KEY)", "may be null"],
    ["CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, u TEXT UNIQUE)", "unique"],
    ["CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, p TEXT REFERENCES q (id))", "foreign key"],
    ["CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n TEXT NOT NULL)", "without a default"],
    ["CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, at TEXT DEFAULT CURRENT_TIMESTAMP)", "not a constant"],
    ["CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END", "not allowed in a schema"],
    ["CREATE TABLE t (id", "does not compile"],
  ])("refuses the schema %s and names the rule", async (sql, rule) => {
    const path = join(fleet.dir, `schema-${serial}.sql`);
    writeFileSync(path, sql);
    const { status, stderr } = await start((toml) => `${toml}[schema]\npaths = ["${path}"]\n`);
    expect(stderr).toContain("schema-invalid");
    expect(stderr).toContain(rule);
    expect(status).toBe(78);
  });

  test("refuses a data directory that is in use or belongs to another cluster", async () => {
    const dir = join(agent().nodeDir, "..");
    const inUse = await start((toml) => toml.replace(/node_dir = .*/, `node_dir = "${agent().nodeDir}"`));
    expect([inUse.status, inUse.stderr.includes("data-dir-in-use")]).toEqual([78, true]);
    await fleet.host("iad-1").stop();
    const foreign = await start((toml) =>
      toml.replace(/node_dir = .*/, `node_dir = "${join(dir, "node")}"`).replace('"iad"', '"fra"'),
    );
    expect([foreign.status, foreign.stderr.includes("data-dir-foreign")]).toEqual([78, true]);
    await fleet.host("iad-1").start();
  });

  test("refuses a port that is in use", async () => {
    const taken = createServer();
    await new Promise<void>((resolve) => taken.listen(0, "127.0.0.1", resolve));
    const { port } = taken.address() as { port: number };
    const { status, stderr } = await start((toml) =>
      toml.replace(/(\[api\]\naddress = )"[^"]*"/, `$1"127.0.0.1:${port}"`),
    );
    taken.close();
    expect(stderr).toContain("port-in-use");
    expect(stderr).toContain(String(port));
    expect(status).toBe(78);
  });
});

describe("the command line", () => {
  test("has different exit statuses for success, a missing object, wrong usage and a failure", async () => {
    const { patina } = fleet;
    expect((await patina("verify")).status).toBe(0);
    await until(
      "the map is known to be complete",
      async () => (await patina("apps", "resolve", "nobody")).status === 3,
    );
    expect((await patina("checkpoint", "info", "latest", "--region", "iad")).status).toBe(3);
    expect((await patina("query", "--region", "nowhere", "SELECT 1")).status).toBe(3);
    expect((await patina("query", "SELEC 1")).status).toBe(1);
    expect((await patina("exec", "SELECT 1")).status).toBe(2);
    expect((await runPatina(["frobnicate"])).status).toBe(2);
    expect((await runPatina(["members", "--fleet", join(fleet.dir, "none.json")])).status).toBe(5);
  });

  test("prints JSON for programs", async () => {
    const { patina } = fleet;
    await patina("exec", "--region", "iad", "INSERT INTO machines (id, app) VALUES (?, 'json')", "-p", "j1");
    const { stdout } = await patina(
      "query",
      "--region",
      "iad",
      "SELECT id FROM machines WHERE app = 'json'",
      "-o",
      "json",
    );
    expect(JSON.parse(stdout)).toMatchObject({ columns: ["region", "id"], rows: [["iad", "j1"]], missing: [] });
    const members = JSON.parse((await patina("members", "--region", "iad", "-o", "json")).stdout) as {
      members: unknown[];
    }[];
    expect(members[0]?.members.length).toBe(1);
  });
});
