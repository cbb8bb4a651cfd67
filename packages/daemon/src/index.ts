/** One agent on one machine, for both tiers: configuration in, everything wired, a clean stop out. */
export { AgentDriver } from "./agent-driver.js";
export { floorOf } from "./checkpoints/adopt-chain.js";
export { beginFrom } from "./checkpoints/prepare-data-dir.js";
export { newestRestorable, type Restorable, restoreAside, verifyByRestore } from "./checkpoints/restore-aside.js";
export { Closing } from "./closing.js";
export { loadConfig } from "./config/config-file.js";
export { agentConfigSchema, type DaemonConfig, endpointsConfigSchema } from "./config/config.js";
export { Daemon, type Tier } from "./daemon.js";
export { DataDir } from "./data-dir.js";
export { defaultLiveQueriesConfig } from "./live-queries/config.js";
export { SWEEP_ENTRIES, sweepPauseMs } from "./log-sweeping.js";
export { Maintenance } from "./maintenance/maintenance.js";
export { BlackBox } from "./membership/black-box.js";
export { defaultWatchdogConfig } from "./membership/watchdog.js";
export { defaultReaderPoolConfig } from "./readers/pool.js";
export { readSchema, releaseVersion, runProgram } from "./program.js";
export { addDiscovery, discoveryConfigShape, discoveryOperations, notConfigured } from "./discovery/discovery.js";
export { lazy, type Overview, overviewOf } from "./overview/lazy.js";
