/** An agent in this thread with everything that production uses: data directory, store, maintenance thread and gossip. */
import { mkdirSync } from "node:fs";
import { type AgentConfig, defaultAgentConfig } from "@patina/replication";
import { AppError } from "@patina/base";
import { AgentDriver, Maintenance } from "@patina/daemon";
import { DataDir } from "@patina/data-dir";
import { freePorts } from "@patina/security/testing";
import { ReplicatedDatabase } from "@patina/database";
import { newDbId, systemNow } from "@patina/system";
import { CLUSTER } from "./databases.ts";
import { MACHINES_SCHEMA } from "./machines.ts";

export interface BenchAgent {
  readonly driver: AgentDriver;
  readonly address: string;
  stop(): Promise<void>;
}

const START_ATTEMPTS = 5;

/** Tries another port if a different process takes the port between finding and binding it. */
export async function startAgent(
  path: string,
  seeds: readonly string[],
  config: AgentConfig = defaultAgentConfig,
): Promise<BenchAgent> {
  for (let attempt = 1; ; attempt++) {
    const address = `127.0.0.1:${await freePorts()}`;
    try {
      return await startAgentAt(path, address, seeds, config);
    } catch (thrown) {
      if (!(thrown instanceof AppError) || thrown.code !== "port-in-use" || attempt === START_ATTEMPTS) throw thrown;
    }
  }
}

async function startAgentAt(
  path: string,
  address: string,
  seeds: readonly string[],
  config: AgentConfig,
): Promise<BenchAgent> {
  mkdirSync(path, { recursive: true });
  const dataDir = new DataDir(path, systemNow().wallMs);
  const node = dataDir.identity.nodeId;
  const database = new ReplicatedDatabase({
    path: dataDir.databasePath,
    cluster: CLUSTER,
    node,
    newDbId,
    schemaSql: MACHINES_SCHEMA,
    walAutocheckpointPages: 0,
  });
  const close = (): void => {
    database.close();
    dataDir.close();
  };
  try {
    const gossip = { address, advertise: address, seeds };
    const driver = await AgentDriver.start({
      dataDir,
      database,
      gossip,
      api: "http://127.0.0.1:0",
      config,
    });
    const maintenance = new Maintenance(dataDir.databasePath, { holdWrites: (during) => driver.holdWrites(during) });
    const stop = async (): Promise<void> => {
      await maintenance.close();
      await driver.stop();
      close();
    };
    return { driver, address, stop };
  } catch (thrown) {
    close();
    throw thrown;
  }
}
