/** The program of a global agent and router: `node global/bundle/main.js --config FILE.toml`. */
import { Daemon, loadConfig, readSchema, releaseVersion, runProgram } from "@patina/daemon";
import { INDEX_TABLES } from "@patina/placement";
import { globalConfigSchema } from "./config.js";
import { GlobalTier } from "./global-tier.js";
import { SCHEMA_FILES } from "./tier.js";

await runProgram({
  argv: process.argv.slice(2),
  start: async (configPath, onFatal) => {
    const loaded = loadConfig(configPath, process.env, globalConfigSchema);
    const { authorities = loaded.borders.authorities } = loaded.api;
    const config = { ...loaded, api: { ...loaded.api, authorities } }; // Regions that may publish may also call.
    const schemaSql = readSchema(SCHEMA_FILES);
    const tier = { role: "global", schemaSql, derivedTables: INDEX_TABLES } as const;
    const { NOTIFY_SOCKET: notifySocket } = process.env;
    const daemon = await Daemon.start({ config, tier, version: releaseVersion(), onFatal, notifySocket });
    return GlobalTier.start(daemon, config);
  },
});
