/**
 * Starts a member of the global tier that writes rows which no border would write, like a faulty release or a stolen
 * certificate. It uses the cluster's own protocol, so its rows spread like all others.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RowWrite } from "@patina/base";
import { agentConfigSchema, Daemon, readSchema } from "@patina/daemon";
import { issueMember, memberPathsIn, openAuthorityDir } from "@patina/provisioning";
import { freePorts } from "@patina/security/testing";
import { actAsOperator, type Fleet } from "@patina/testkit";

export interface Rogue {
  readonly origin: string;
  readonly write: (row: RowWrite) => Promise<void>;
  readonly stop: () => Promise<void>;
}

export async function startRogue(fleet: Fleet): Promise<Rogue> {
  const home = mkdtempSync(join(tmpdir(), "patina-rogue-"));
  await issueMember(home, await openAuthorityDir(fleet.authority("global")), { role: "global", days: 1 });
  const { keyring, ...tls } = memberPathsIn(home);
  const port = await freePorts(2);
  const seeds = fleet.hosts("global").map(({ gossip }) => gossip);
  const config = agentConfigSchema.parse({
    node_dir: join(home, "node"),
    cluster: { name: "global" },
    gossip: { address: `127.0.0.1:${port}`, seeds, keyring, tls },
    api: { address: `127.0.0.1:${port + 1}` },
    log: { level: "silent" },
  });
  const global = new URL(import.meta.resolve("@patina/global/package.json"));
  const schemaSql = readSchema(["010-placements", "020-regions"].map((name) => new URL(`schema/${name}.sql`, global)));
  const agent = await Daemon.start({
    config,
    tier: { role: "global", schemaSql },
    version: "rogue",
    onFatal: (error) => {
      throw error;
    },
  });
  // The agent has made this process a member towards all others.
  actAsOperator(fleet.host("global-1").api, "global", fleet.identity);
  return {
    origin: agent.database.origin,
    write: async (row) => {
      const outcome = await agent.write({ kind: "rows", rows: [row] });
      if (!outcome.ok) throw outcome.error;
    },
    stop: async () => {
      await agent.stop();
      rmSync(home, { recursive: true, force: true });
    },
  };
}
