/**
 * The entry point of a router (a global agent): `node global/bundle/main.js --config FILE.toml`. It starts the daemon,
 * which provides the database and replication, with the schema of the global index. `GlobalTier` then adds everything
 * that is specific to a router.
 */
import { checkFeatureFiles, Daemon, loadConfig, readSchema, releaseVersion, runProgram } from "@patina/daemon";
import { INDEX_TABLES } from "@patina/router";
import { readAuthorities } from "@patina/security";
import { globalConfigSchema } from "./config.ts";
import * as features from "./features.ts";
import { GlobalTier, type Handover } from "./global-tier.ts";
import { SCHEMA_FILES } from "./tier.ts";

await runProgram({
  argv: process.argv.slice(2),
  load: (configPath) => {
    const loaded = loadConfig(configPath, process.env, globalConfigSchema);
    // By default, the API trusts the CAs of all regions that may publish to the index (`borders.authorities`).
    const { authorities = loaded.borders.authorities } = loaded.api;
    const config = { ...loaded, api: { ...loaded.api, authorities } };
    const schemaSql = readSchema(SCHEMA_FILES);
    // `derivedTables` keeps clients from writing to the index with SQL.
    const tier = { role: "global", schemaSql, derivedTables: INDEX_TABLES } as const;
    const { NOTIFY_SOCKET: notifySocket } = process.env;
    const checkFiles = async (): Promise<void> => {
      if (config.borders.authorities !== undefined) await readAuthorities(config.borders.authorities);
      await checkFeatureFiles(Object.values(features), config);
    };
    const options = { config, checkFiles, tier, version: releaseVersion(), notifySocket };
    const handover: Handover = {};
    return {
      nodeDir: config.node_dir,
      start: async (hosting) => GlobalTier.start(await Daemon.start({ ...options, ...hosting }), config, handover),
    };
  },
});
