/** A router whose map takes longer to load than its watchdog lets the main thread be blocked. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { PatinaClient } from "@patina/api";
import { hlcFromMs, type RowWrite } from "@patina/base";
import { heartbeatWrite, placementWrites } from "@patina/router";
import { freePorts } from "@patina/security/testing";
import { SqliteStore } from "@patina/store";
import { newDbId, newNodeId, systemNow } from "@patina/system";
import { afterEach, expect, test, vi } from "vitest";
import { SCHEMA_FILES } from "./tier.js";

const APPS = 200_000;
const ROWS_PER_WRITE = 10_000;
const program = fileURLToPath(new URL("../bundle/main.js", import.meta.url));
const dir = mkdtempSync(join(tmpdir(), "patina-large-map-"));
let router: ChildProcess | undefined;

afterEach(async () => {
  if (router?.exitCode === null && router.signalCode === null) {
    router.kill("SIGKILL");
    await once(router, "exit");
  }
  rmSync(dir, { recursive: true });
});

/** The index of one region, whose agents do not answer. */
function fillIndex(nodeDir: string): void {
  mkdirSync(nodeDir);
  const [node, wallMs] = [newNodeId(), systemNow().wallMs];
  writeFileSync(join(nodeDir, "node.json"), JSON.stringify({ nodeId: node, boot: wallMs - 1000 }));
  const schemaSql = SCHEMA_FILES.map((file) => readFileSync(file, "utf8")).join("\n");
  const cluster = { name: "global", generation: 1 };
  const store = new SqliteStore({ path: join(nodeDir, "state.db"), cluster, node, newDbId, schemaSql });
  const highWater = hlcFromMs(wallMs);
  const heartbeat = {
    generation: 1,
    highWater,
    apis: ["http://127.0.0.1:9"],
    agents: 1,
    apps: APPS,
    location: undefined,
  };
  const writes: RowWrite[][] = [[heartbeatWrite("iad", heartbeat, undefined, wallMs)]];
  for (let at = 0; at < APPS; at += ROWS_PER_WRITE) {
    const apps = Array.from({ length: ROWS_PER_WRITE }, (_, i) => `app-${at + i}`);
    writes.push(
      placementWrites(
        "iad",
        1,
        apps.map((app) => ({ app, class: "serving", highWater })),
      ),
    );
  }
  for (const rows of writes) {
    const [outcome] = store.commit([{ kind: "rows", rows }], wallMs);
    if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  }
  store.close();
}

test("it starts, never reports an app as absent while it loads, and then answers", { timeout: 120_000 }, async () => {
  const nodeDir = join(dir, "node");
  fillIndex(nodeDir);
  const port = await freePorts(2);
  const config = join(dir, "global.toml");
  writeFileSync(
    config,
    `node_dir = "${nodeDir}"
[cluster]
name = "global"
[gossip]
address = "127.0.0.1:${port}"
insecure = true
[api]
address = "127.0.0.1:${port + 1}"
[watchdog]
abort_after_ms = 2000
`,
  );
  router = spawn(process.execPath, [program, "--config", config], { stdio: "ignore" });
  const client = new PatinaClient(`http://127.0.0.1:${port + 1}`);
  const results = new Set<string>();
  await vi.waitFor(
    async () => {
      expect(router?.exitCode).toBeNull();
      const path = `/v1/apps/app-${APPS - 1}/placement`;
      const { result } = await client.request<{ result: string }>(path, { accept: [404, 503] });
      results.add(result);
      expect(result).toBe("found");
      expect((await client.request<{ total: number }>("/v1/apps?limit=1")).total).toBe(APPS);
    },
    { timeout: 90_000, interval: 20 },
  );
  expect([...results].filter((result) => result === "absent")).toEqual([]);
});
