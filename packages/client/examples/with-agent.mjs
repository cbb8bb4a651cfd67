/**
 * A test against one real agent. Usage: node --test with-agent.mjs
 * It needs `patina` on the PATH. Each agent gets free ports and an empty database, so tests can run in parallel.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { connect } from "@patina/client";

const SCHEMA = `
-- @app service
CREATE TABLE tasks (id TEXT NOT NULL PRIMARY KEY, service TEXT, state TEXT, address TEXT);`;

async function freeAddresses(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const addresses = servers.map((server) => `127.0.0.1:${server.address().port}`);
  for (const server of servers) server.close();
  return addresses;
}

async function startAgent(t) {
  const dir = mkdtempSync(`${tmpdir()}/patina-`);
  const [api, gossip] = await freeAddresses(2);
  // Without `standalone`, the agent could not rule out other regions, and would never call an app absent.
  const config = `
    node_dir = "${dir}/node"
    cluster.name = "test"
    global.standalone = true
    schema.paths = ["${dir}/schema.sql"]
    api = { address = "${api}", access = "open" }
    gossip = { address = "${gossip}", insecure = true }
    log.level = "error"`;
  writeFileSync(`${dir}/agent.toml`, config);
  writeFileSync(`${dir}/schema.sql`, SCHEMA);
  const agent = spawn("patina", ["agent", "--config", `${dir}/agent.toml`], { stdio: "inherit" });
  const exited = once(agent, "exit");
  t.after(async () => {
    agent.kill();
    await exited;
    rmSync(dir, { recursive: true });
  });
  const patina = connect(`http://${api}`);
  // The agent calls an app absent only once it is ready to give complete answers.
  const isReady = async () =>
    (await fetch(`http://${api}/readyz`)).ok && (await patina.resolve("none")).result === "absent";
  while (!(await isReady().catch(() => false))) {
    assert.equal(agent.exitCode, null, "the agent failed to start");
    await setTimeout(50, undefined, { signal: t.signal });
  }
  return patina;
}

await test("a started task receives traffic", { timeout: 60_000 }, async (t) => {
  const patina = await startAgent(t);
  await patina.execute`INSERT INTO tasks VALUES ('t-1', 'billing', 'started', '10.0.0.7:80')`;
  // After this first lookup, later writes reach the cached list with a short delay. Poll for them, or use `watch`.
  assert.equal((await patina.endpoints("billing")).endpoints[0].host, "10.0.0.7");
  assert.equal((await patina.resolve("unheard-of")).result, "absent");
});
