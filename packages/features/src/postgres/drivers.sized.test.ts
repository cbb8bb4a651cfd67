/** Real drivers ask the same questions with parameters of their languages' types, and must read the same answers. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { needs, sized, skipBecause, skipEvenInCi, type SkipOptions } from "@patina/base/testing";
import type { WholeAgent } from "@patina/daemon/testing";
import pg from "pg";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { FLEET_ROWS, FLEET_SCHEMA } from "./testing/fleet-rows.ts";
import { startAgent } from "./testing/postgres-agent.ts";

const IDS = ["m1,m2,m6", "m1,m4", "m1,m2", "m3,m4", "m5,m6", "m2", "m5"];
const PRINTED = [...IDS, "8 2.5 1709251199250 2024-02-29 true", ""].join("\n");
const TOTALS = "SELECT sum(cpus), coalesce(sum(load), 0), max(created), count(*) > 0 FROM machines WHERE app = $1";
const JDBC = "/usr/share/java/postgresql.jar";
const GO_PACKAGES = "/usr/share/gocode";
/** Go refuses to work without a cache, and an account for tests may have no home. */
const GO_CACHE = fileURLToPath(new URL("../../../../node_modules/.cache/go", import.meta.url));
/** Java and Go compile their programs first. */
const SLOW_MS = 300_000;

let agent: WholeAgent;

beforeAll(async () => {
  agent = await startAgent(FLEET_SCHEMA);
  for (const rows of FLEET_ROWS) await agent.write(rows);
});

afterAll(async () => agent.stop());

function withPackage(name: string, path: string, programs: SkipOptions): SkipOptions & { timeout: number } {
  return {
    ...(programs.skip || existsSync(path) ? programs : skipBecause(`not installed: ${name}`)),
    timeout: SLOW_MS,
  };
}

async function printedBy(program: string, args: readonly string[], env: object = {}): Promise<string> {
  const cwd = fileURLToPath(new URL("testing/drivers", import.meta.url));
  return (await promisify(execFile)(program, args, { cwd, env: { ...process.env, ...env } })).stdout;
}

test("node-postgres reads right values", async () => {
  const client = new pg.Client({ host: "127.0.0.1", port: agent.port, user: "u" });
  await client.connect();
  onTestFinished(async () => client.end());
  const filters = {
    "healthy = $1": true,
    "created > $1": new Date("2024-03-01T06:45:00Z"),
    "day = $1": new Date(2024, 2, 1),
    "cpus = ANY($1)": [1, 8],
    "app = ANY($1)": ["cache", "Émile"],
    "load = $1": 0.256,
    "cpus * 1.5 = $1": 4.5,
  };
  const found: unknown[] = [];
  for (const [filter, value] of Object.entries(filters)) {
    const sql = `SELECT string_agg(id, ',' ORDER BY id) AS ids FROM machines WHERE ${filter}`;
    found.push((await client.query<{ ids: string }>(sql, [value])).rows[0]?.ids);
  }
  expect(found).toEqual(IDS);
  const { rows } = await client.query({ text: TOTALS, values: ["db_1"], rowMode: "array" });
  expect(rows).toEqual([["8", 2.5, new Date(1_709_251_199_250), true]]);
});

test("psql reads right values with the variables that it fills in", needs("psql"), async () => {
  const script = `echo "${TOTALS.replace("$1", ":'app' AND created < :'time'")}" | psql -XAtw -h 127.0.0.1 -p ${agent.port}`;
  const printed = await printedBy("sh", ["-c", `${script} -v app=db_1 -v time=2024-03-01T00:00:00Z`]);
  expect(printed).toBe("8|2.5|2024-02-29 23:59:59.25+00|t\n");
});

const psycopg = withPackage("python3-psycopg", "/usr/lib/python3/dist-packages/psycopg", needs("python3"));
test.for(["text", "binary"])("psycopg 3 reads right values in %s form", psycopg, async (form) => {
  expect(await printedBy("/usr/bin/python3", ["read.py", `${agent.port}`, form.charAt(0)])).toBe(PRINTED);
});

test("JDBC reads right values", withPackage("libpostgresql-jdbc-java", JDBC, needs("java", "javac")), async () => {
  const options = ["-Duser.timezone=America/New_York", "-XX:TieredStopAtLevel=1", "-cp", JDBC];
  expect(await printedBy("java", [...options, "Read.java", `${agent.port}`])).toBe(PRINTED);
});

const pgx = withPackage("golang-github-jackc-pgx-v4-dev", `${GO_PACKAGES}/src/github.com/jackc/pgx/v4`, needs("go"));
const onlyInProof = skipEvenInCi("Go may take a minute to compile pgx: npm run proof runs it");
test("pgx reads right values", pgx.skip ? pgx : sized(onlyInProof, pgx), async () => {
  // Without modules, Go takes Debian's sources and downloads nothing.
  const env = { GO111MODULE: "off", GOPATH: GO_PACKAGES, GOFLAGS: "", GOTOOLCHAIN: "local", GOCACHE: GO_CACHE };
  expect(await printedBy("go", ["run", "read.go", `${agent.port}`], env)).toBe(PRINTED);
});
