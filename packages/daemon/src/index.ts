/**
 * This package runs one agent on one host, either a regional agent or a router. It owns the process: its configuration,
 * sockets, threads and timers, and the order in which its components start and stop. The protocol logic is in the
 * packages `replication` and `membership`, which do no I/O; this package passes them their inputs, and performs the
 * effects that they return. It must not make their decisions, or contain anything that only one tier needs.
 */
export { AgentDriver } from "./agent-driver.js";
export { loadConfig, localConfigOf } from "./config/config-file.js";
export { agentConfigSchema, listenerTokenSchema, type DaemonConfig, endpointsConfigSchema } from "./config/config.js";
export { addressSchema } from "./config/network-sections.js";
export { Daemon } from "./daemon.js";
export { Datagrams } from "./io/datagrams.js";
export { Streams } from "./io/streams.js";
export { timeHeaderOf } from "./io/time-question.js";
export { SWEEP_ENTRIES, sweepPauseMs } from "./log-sweeping.js";
export { Maintenance } from "./maintenance/maintenance.js";
export { readSchema, releaseVersion, runProgram } from "./program.js";
export { enrolledPaths, type Issued, readSigners, storeIssued } from "./security/enrolled-files.js";
export { askForSigners, callSigner, type SignerCall } from "./security/signer-client.js";
export { checkedByFeatures, type Feature, sectionsOf } from "./feature.js";
export { anonymousRight, type ListenerAccess, type ListenerAuth } from "./listeners/listener-auth.js";
export { withoutDroppedIndexes } from "./schema/dropped-indexes.js";
export { revokedDigest } from "./access/revoked-hosts.js";
export { PATINA } from "./events/event-record.js";
export { learnRevokedHosts } from "./events/learned-revocations.js";
export { recordOutages } from "./events/outage-recorder.js";
export { addLocalAppsRoutes, changeLocalApps, localAppsWithChanges, onLocalAppsChanged } from "./local-apps.js";
export { bindFailure, featureAddresses, listenFailure } from "./config/listen-addresses.js";
