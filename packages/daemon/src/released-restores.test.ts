/**
 * Opens the files that an agent of version 0.6.0 (467b11b62) had after each of two rollbacks, while a
 * scheduler held the lease `mine`. The note about the first rollback was copied before the agent had settled.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { watchRevertedLeases } from "@patina/backup";
import { queryImage, ReplicatedDatabase } from "@patina/database";
import { freePorts } from "@patina/security/testing";
import { newDbId } from "@patina/system";
import { Hono } from "hono";
import { expect, onTestFinished, test, vi } from "vitest";
import { agentConfigSchema } from "./config/config.ts";
import { Daemon } from "./daemon.ts";

/** File contents by path, compressed with gzip, and in base64. */
type Files = Readonly<Record<string, string>>;

const released = JSON.parse(readFileSync(new URL("./testing/467b11b62.json", import.meta.url), "utf8")) as {
  readonly schema: string;
  readonly reverted: Files;
  readonly kept: Files;
};
const SOON_AFTERWARDS = "2027-01-04T03:42:55Z";

/** Returns the data directory. */
function unpack(files: Files): string {
  const dir = mkdtempSync(join(tmpdir(), "patina-released-restores-"));
  vi.setSystemTime(SOON_AFTERWARDS);
  onTestFinished(() => {
    vi.useRealTimers();
    rmSync(dir, { recursive: true });
  });
  for (const [name, bytes] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), gunzipSync(Buffer.from(bytes, "base64")));
  }
  return join(dir, "node");
}

async function startIn(nodeDir: string): Promise<Daemon> {
  const port = await freePorts(2);
  const config = agentConfigSchema.parse({
    node_dir: nodeDir,
    worker: "iad-1",
    cluster: { name: "iad" },
    gossip: { address: `127.0.0.1:${port}`, insecure: true },
    api: { address: `127.0.0.1:${port + 1}`, access: "open" },
    log: { level: "silent" },
  });
  const tier = { role: "regional", schemaSql: released.schema } as const;
  const daemon = await Daemon.start({ config, tier, version: "test", onFatal: ({ message }) => expect.fail(message) });
  onTestFinished(async () => daemon.stop());
  return daemon;
}

function leasedRowsIn(nodeDir: string): unknown {
  return queryImage(join(nodeDir, "state.db"), "SELECT id, address FROM machines WHERE worker = 'iad-1'");
}

test("an agent that was stopped while it settled starts with the restored data", async () => {
  const daemon = await startIn(unpack(released.reverted));
  expect(daemon.database.cluster.generation).toBe(3);
  expect(daemon.replica.may("accept-writes")).toBe(true);
});

// No agent runs here, because it would let the lease expire, which also ends the report.
test("a reverted lease is reported until its row is written again", () => {
  const nodeDir = unpack(released.reverted);
  expect(leasedRowsIn(nodeDir)).toEqual([["iad-1/mine/web", "10.0.0.1:80"]]);
  const identity = {
    cluster: { name: "iad", generation: 3 },
    node: "b2f10bdd4eada0e5e860eeac86b3837e",
    worker: "iad-1",
  };
  const database = new ReplicatedDatabase({
    ...identity,
    path: join(nodeDir, "state.db"),
    newDbId,
    schemaSql: released.schema,
  });
  onTestFinished(() => database.close());
  const finding = watchRevertedLeases(nodeDir, database);
  expect(finding()).toContain("leased to iad-1/mine,");

  const repaired = { table: "machines", values: { id: "iad-1/mine/web", address: "10.0.0.2:80" } };
  database.commit([{ kind: "rows", rows: [repaired] }], Date.now());
  expect(finding()).toBeUndefined();
});

test("after --keep-leased, an agent has the kept row, and reports the row that did not fit", async () => {
  const nodeDir = unpack(released.kept);
  const daemon = await startIn(nodeDir);
  await daemon.serve({ routes: new Hono() }, []);
  expect(leasedRowsIn(nodeDir)).toEqual([["iad-1/mine/web", "10.0.0.3:80"]]);
  const finding = (): string | undefined =>
    daemon.agent.readiness().findings?.find(({ name }) => name === "salvaged-rows")?.text;
  await expect.poll(finding, { timeout: 20_000 }).toContain("salvage.leased.ndjson");
});
