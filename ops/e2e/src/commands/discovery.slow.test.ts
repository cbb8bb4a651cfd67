/** Commands need one address: every agent leads to the whole fleet. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { type CommandResult, type Fleet, PATINA, runCommand, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;
const config = mkdtempSync(join(tmpdir(), "patina-contexts-"));

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 2, fra: 2 });
});

afterAll(async () => {
  rmSync(config, { recursive: true });
  await fleet.stop();
});

/** Runs outside the checkout, where commands would find the fleet of an earlier `npm start`. */
const patina = async (args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<CommandResult> =>
  runCommand("env", ["-C", config, process.execPath, PATINA, ...args], {
    ...fleet.env,
    PATINA_ADDR: undefined,
    PATINA_FLEET_DIR: undefined,
    XDG_CONFIG_HOME: config,
    ...env,
  });

async function agentsAt(name: string): Promise<string[]> {
  const { stdout } = await patina(["verify", "--all", "-o", "json"], { PATINA_ADDR: fleet.host(name).api });
  const { clusters } = JSON.parse(stdout || '{"clusters":[]}') as {
    clusters: { cluster: string; equal: boolean; agents: { agent: string }[] }[];
  };
  return clusters
    .map(({ cluster, equal, agents }) => `${cluster} ${agents.length} ${equal}`)
    .toSorted((a, b) => a.localeCompare(b));
}

test("a regional and a global agent lead to all members that exist", async () => {
  const all = ["fra 2 true", "global 2 true", "iad 2 true"];
  for (const name of ["iad-1", "fra-2", "global-1"]) {
    await until(`${name} leads to all`, async () => (await agentsAt(name)).join() === all.join());
  }
  await fleet.host("iad-2").stop();
  await until("a stopped member still counts", async () => (await agentsAt("iad-1")).includes("iad 2 false"));
  const partial = await patina(["verify", "--region", "iad"], { PATINA_ADDR: fleet.host("iad-1").api });
  expect([partial.status, partial.stdout]).toEqual([4, expect.stringMatching(/iad-1 +equal[^]*iad-2 +no answer/)]);
  fleet.host("iad-2").launch();
  await until("it is back", async () => (await agentsAt("iad-1")).includes("iad 2 true"));
});

test("a first command waits for a stalled agent, and a later one turns to the others", async () => {
  const stalled = fleet.host("global-1");
  const query = async (memory: string): Promise<CommandResult> =>
    patina(["query", "--region", "iad", "SELECT 1"], {
      PATINA_ADDR: stalled.api,
      XDG_CONFIG_HOME: join(config, memory),
    });
  expect((await query("knowing")).status).toBe(0);
  stalled.freeze();
  const first = query("new");
  const later = await query("knowing").finally(() => stalled.thaw());
  expect([await first, later]).toMatchObject([{ status: 0 }, { status: 0 }]);
  await until("the fleet is whole again", async () => (await fleet.patina("status")).status === 0);
});

test("a context is chosen once, and a missing one has an exit status of its own", async () => {
  const missing = await patina(["members"]);
  expect([missing.status, missing.stderr]).toEqual([5, expect.stringContaining("patina context NAME URL")]);
  expect((await patina(["context", "test", fleet.host("fra-1").api])).status).toBe(0);
  const found = await patina(["members", "--region", "iad"]);
  expect([found.status, found.stdout]).toEqual([0, expect.stringContaining("alive")]);
  expect((await patina(["members"], { PATINA_CONTEXT: "other" })).status).toBe(5);
  expect((await patina(["context", "--remove", "test"])).status).toBe(0);
  expect((await patina(["members"])).status).toBe(5);
});

test("status shows every cluster, and exits with 7 while an agent is down", async () => {
  const addr = ["--addr", fleet.host("global-1").api];
  await until("all is well", async () => (await patina(["status", ...addr])).status === 0);
  const good = await patina(["status", ...addr]);
  expect(good.stdout).toMatch(/fra +2 of 2[^]*iad +2 of 2[^]*global +2 of 2/);
  await fleet.host("fra-1").stop();
  const bad = await patina(["status", ...addr]);
  expect([bad.status, bad.stdout]).toEqual([7, expect.stringContaining("fra fra-1 does not answer")]);
});

test("a support bundle describes every agent, also a stopped one, and has neither rows nor secrets", async () => {
  await fleet.client("iad-1").transact(["INSERT INTO machines (id, app, role) VALUES ('m', 'a', 'private-value')"]);
  const token = (await fleet.patina("token", "create", "--region", "iad", "--right", "read")).stdout.trim();
  const out = join(config, "support.json.gz");
  expect((await fleet.patina("support", "--out", out)).status).toBe(0);
  const text = gunzipSync(readFileSync(out)).toString();
  expect((JSON.parse(text) as { agents: unknown[] }).agents).toHaveLength(6);
  expect(text).toContain("does not answer");
  expect(text).toMatch(/patina_http_request_seconds_count\{route=\\"POST \/v1\/transactions\\",status=\\"2xx\\"\} 1/);
  expect(text).toMatch(/patina_database_bytes [1-9]/);
  for (const secret of [token, "private-value", "PRIVATE KEY"]) expect(text).not.toContain(secret);
  expect((await fleet.patina("support", "--out", out)).status).toBe(2);
});

test("a lost region can be restored, even while the named agent and the global tier are down", async () => {
  const env = { PATINA_ADDR: fleet.host("global-1").api };
  expect((await patina(["checkpoint", "create", "--region", "fra"], env)).status).toBe(0);
  const restore = ["region", "restore", "--region", "fra", "--from", "latest", "--dry-run"];
  await fleet.host("fra-2").kill();
  expect((await patina(restore, { PATINA_ADDR: fleet.host("global-2").api })).status).toBe(0);
  for (const name of ["global-1", "global-2"]) await fleet.host(name).kill();
  expect((await patina(restore, env)).status).toBe(0);
  const { status, stdout } = await patina(["status"], env);
  expect([status, stdout]).toEqual([7, expect.stringMatching(/fra +0 of 2[^]*iad +2 of 2[^]*global +0 of 2/)]);
});

test("a write goes to the agent that its address or its worker names, and a mistyped name is reported", async () => {
  await fleet.startAgents();
  const insert = "INSERT INTO machines (id, app, worker) VALUES (?1, 'own', ?1)";
  for (const { name, api } of fleet.hosts("iad")) {
    const exec = async (...args: string[]) =>
      (await fleet.patina("exec", "--region", "iad", "-p", name, ...args)).stdout;
    expect(await exec("--addr", api, insert)).toContain("1 row affected");
    expect(await exec("--worker", name, "DELETE FROM machines WHERE id = ?")).toContain("1 row affected");
  }
  expect((await fleet.patina("exec", "--region", "iad", "--worker", "aid-1", insert)).stderr).toContain(
    "no agent for the worker aid-1",
  );
  expect((await fleet.patina("apps", "resolve", "own", "--near", "aid")).stderr).toContain("there is no region aid");
});
