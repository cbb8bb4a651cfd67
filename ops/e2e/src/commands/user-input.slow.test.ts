/** Values and files on their whole way: from the command line to a real agent, and back to the terminal. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { CHECKOUT, type CommandResult, type Fleet, PATINA, runCommand, runPatina, startProgram } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;
let applied: CommandResult;

function file(name: string, text: string | Buffer): string {
  writeFileSync(join(fleet.dir, name), text);
  return join(fleet.dir, name);
}

const patina = async (...args: string[]): Promise<CommandResult> => fleet.patina(...args, "--region", "iad");
const rows = async (sql: string): Promise<unknown[][]> => (await fleet.client("iad-1").query(sql)).rows;
const params = (...values: string[]): string[] => values.flatMap((value) => ["-p", value]);

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 1 });
  const { sql } = await fleet.client("iad-1").request<{ sql: string }>("/v1/schema");
  const things =
    "CREATE TABLE things (id TEXT NOT NULL PRIMARY KEY, name TEXT, ok BOOLEAN, n INTEGER, price REAL, code STRING);";
  applied = await patina("schema", "apply", file("own.sql", sql), file("things.sql", Buffer.from(things, "utf16le")));
});
afterAll(async () => fleet.stop());

test("a schema warns of misleading types, and a mistake has its file, line and column", async () => {
  expect([applied.status, applied.stderr]).toEqual([0, expect.stringContaining("things.code: STRING holds numbers")]);
  const wrong = await patina(
    "schema",
    "apply",
    "--dry-run",
    join(fleet.dir, "own.sql"),
    file("b.sql", "\nCREATE TABLE b (v,);"),
  );
  expect([wrong.status, wrong.stderr]).toEqual([1, expect.stringContaining("b.sql:2:19: ")]);
});

test("SQL may begin with a comment, and come from standard input", async () => {
  const piped = async (input: string, ...args: string[]): Promise<CommandResult> =>
    startProgram(process.execPath, [PATINA, ...args, "--region", "iad", "-o", "json"], fleet.env, input).ended;
  const found = [
    await piped("", "query", "-- what's this?\nSELECT ?", "-p", "--a\nb"),
    await piped("\ufeff--a note\r\nSELECT ?;\r\n", "query", "-p", "--a\nb"),
  ];
  for (const { stdout } of found) expect(JSON.parse(stdout)).toMatchObject({ rows: [["iad", "--a\nb"]] });
  expect((await piped("-- none\nDELETE FROM things WHERE id = 'none';\n", "exec", "-")).status).toBe(0);
  expect(await piped("\n", "exec")).toMatchObject({ status: 2, stderr: expect.stringContaining("has no SQL") });
});

test("parameters keep their zeros and their digits, or are refused", async () => {
  await patina(
    "exec",
    "INSERT INTO things VALUES (?, ?, ?, ?, ?, ?)",
    ...params("007", "1.10", "true", "9007199254740993", "2.50", "null"),
  );
  const found = await patina(
    "query",
    "SELECT * FROM things WHERE name IN ('', ?) AND price * 2 > ?",
    ...params("1.10", "4.50"),
    "-o",
    "json",
  );
  expect(JSON.parse(found.stdout)).toMatchObject({ rows: [["iad", "007", "1.10", 1, "9007199254740993", 2.5, null]] });
  for (const [value, why] of [
    ["four", "not a whole number"],
    ["9223372036854775808", "too large"],
  ] as const) {
    const { status, stderr } = await patina("exec", "UPDATE things SET n = ?", "-p", value);
    expect([status, stderr]).toEqual([2, expect.stringContaining(why)]);
  }
});

test("2.0 is a real in arithmetic", async () => {
  const { stdout } = await patina("query", "SELECT 5 / ?, 5 / ?", ...params("2.0", "2"), "-o", "json");
  expect(JSON.parse(stdout)).toMatchObject({ rows: [["iad", 2.5, 2]] });
});

test("a list in one line stops at a value that does not fit, and continues after it", async () => {
  const list = file("list.json", '[{"id":"j1","name":18446744073709551615},{"id":"j2","price":1e999},{"id":"j3"}]');
  const { status, stderr } = await patina("import", "things", list);
  expect([status, stderr]).toEqual([
    2,
    expect.stringMatching(/--skip 1\n.*list\.json: line 1: price is "1e999".*\(column 42\)/),
  ]);
  expect((await patina("import", "things", list, "--skip", "2")).status).toBe(0);
  expect(await rows("SELECT id, name FROM things WHERE id LIKE 'j%' ORDER BY id")).toEqual([
    ["j1", "18446744073709551615"],
    ["j3", null],
  ]);
});

test("a terminal gets the command's colours, and none from a row", async () => {
  const args = [PATINA, "query", "SELECT char(27) || '[31m' || char(155) AS v"];
  const { stdout } = await runCommand(process.execPath, args, { ...fleet.env, NO_COLOR: "", FORCE_COLOR: "1" });
  expect(stdout).toBe("\u001b[1mregion\u001b[22m  \u001b[1mv\u001b[22m\niad     \\x1b[31m\\x9b\n");
});

test("a trace with a date for a time is refused before a fleet starts", async () => {
  const header =
    "\uFEFFInstance SN;role;app_name;cpu_request;gpu_request;memory_request;creation_time;scheduled_time;deletion_time";
  const trace = file("trace.csv", `${header}\ni-1;CN;shop;4;0;0,5;0;0;\ni-2;CN;shop;4;0;8;2026-01-01;;\n`);
  const { status, stderr } = await runPatina(["dev", "--once", "--dir", join(fleet.dir, "dev"), "--trace", trace]);
  expect([status, stderr]).toEqual([2, expect.stringContaining('line 3: creation_time is "2026-01-01", not seconds')]);
});

test("a region with thousands of apps lists every one, in order", async () => {
  const names = Array.from({ length: 2100 }, (_, i) => `"app" ${i}`).sort();
  const agent = fleet.client("iad-1");
  await agent.transact([["INSERT INTO machines (id, app) SELECT value, value FROM json_each(?)", [names]]]);
  const apps = names.map((app) => ({ app, class: "standby" }));
  expect(await agent.request("/v1/apps", { timeoutMs: 50_000 })).toEqual({ region: "iad", generation: 1, apps });
});

test("a file that is not a trace is refused with the missing columns, before any write", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-trace-"));
  const port = String(await freePorts(40));
  const wrong = join(CHECKOUT, "package.json");
  const { status, stderr } = await runPatina(["dev", "--once", "--dir", dir, "--base-port", port, "--trace", wrong]);
  rmSync(dir, { recursive: true });
  expect(stderr).toContain("is not a trace: it has no column instance_sn");
  expect(status).toBe(2);
});
