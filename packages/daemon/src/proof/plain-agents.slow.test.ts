/** An agent without encryption: its membership thread refuses foreign datagrams without loading the main thread. */
import { createSocket } from "node:dgram";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defaultAgentConfig, type RefusedInput } from "@patina/replication";
import { DataDir } from "@patina/data-dir";
import { freePorts } from "@patina/security/testing";
import { ReplicatedDatabase } from "@patina/database";
import { systemNow, newDbId } from "@patina/system";
import { expect, test, vi } from "vitest";
import { AgentDriver } from "../agent-driver.ts";

const NOISE = 100;

test("a flood of noise is reported a few times a second, with every datagram counted", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-plain-"));
  const dataDir = new DataDir(join(dir, "node"), systemNow().wallMs);
  const node = dataDir.identity.nodeId;
  const schemaSql = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);";
  const cluster = { name: "iad", generation: 1 };
  const database = new ReplicatedDatabase({ path: dataDir.databasePath, cluster, node, newDbId, schemaSql });
  const port = await freePorts();
  const address = `127.0.0.1:${port}`;
  const gossip = { address, advertise: address, seeds: [] };
  const driver = await AgentDriver.start({ dataDir, database, gossip, api: "", config: defaultAgentConfig });
  const socket = createSocket("udp4");
  try {
    const refused: RefusedInput[] = [];
    driver.observeSteps((input) => {
      if (input.kind === "refused") refused.push(input);
    });
    for (let i = 0; i < NOISE; i++) socket.send("noise", port, "127.0.0.1");
    await vi.waitFor(() => expect(refused.reduce((sum, { times }) => sum + times, 0)).toBe(NOISE), {
      timeout: 20_000,
    });
    expect(new Set(refused.map(({ transport, reason }) => `${transport} ${reason}`))).toEqual(
      new Set(["datagram malformed"]),
    );
    expect(refused.length).toBeLessThan(NOISE / 5);
  } finally {
    socket.close();
    await driver.stop();
    database.close();
    dataDir.close();
    rmSync(dir, { recursive: true });
  }
});
