/**
 * One agent on one host, for both tiers. This package owns the process: its configuration, sockets, threads and timers, and the
 * order in which its parts start and stop. It feeds the pure classes of `replication` and `membership`, and performs their
 * effects. It must not make their decisions, or know what only one tier does.
 */
export { AgentDriver } from "./agent-driver.js";
export { loadConfig, localConfigOf } from "./config/config-file.js";
export {
  addressSchema,
  agentConfigSchema,
  listenerTokenSchema,
  type DaemonConfig,
  endpointsConfigSchema,
} from "./config/config.js";
export { Daemon } from "./daemon.js";
export { Datagrams } from "./io/datagrams.js";
export { Streams } from "./io/streams.js";
export { SWEEP_ENTRIES, sweepPauseMs } from "./log-sweeping.js";
export { Maintenance } from "./maintenance/maintenance.js";
export { readSchema, releaseVersion, runProgram } from "./program.js";
export { enrolledPaths, type Issued, readSigners, storeIssued } from "./security/enrolled-files.js";
export { askForSigners, callSigner, type SignerCall } from "./security/signer-client.js";
export { type Feature, sectionsOf } from "./feature.js";
export type { ListenerAccess, ListenerAuth } from "./listeners/listener-auth.js";
export { withoutDroppedIndexes } from "./schema/dropped-indexes.js";
export { revokedDigest } from "./access/revoked-hosts.js";
export { PATINA } from "./events/event-record.js";
export { recordOutages } from "./events/outage-recorder.js";
