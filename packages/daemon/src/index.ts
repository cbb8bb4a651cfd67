/**
 * This package runs one agent on one host, either a regional agent or a router. It owns the process: its configuration,
 * sockets, threads and timers, and the order in which its components start and stop. The protocol logic is in the
 * packages `replication` and `membership`, which do no I/O; this package passes them their inputs, and performs the
 * effects that they return. It must not make their decisions, or contain anything that only one tier needs.
 */
export { AgentDriver } from "./agent-driver.ts";
export { requireAccessMode } from "./config/access-mode.ts";
export { loadConfig, localConfigOf } from "./config/config-file.ts";
export { agentConfigSchema, listenerTokenSchema, type DaemonConfig, endpointsConfigSchema } from "./config/config.ts";
export { addressSchema } from "./config/network-sections.ts";
export { Daemon } from "./daemon.ts";
export { Datagrams } from "./io/datagrams.ts";
export { Streams } from "./io/streams.ts";
export { timeHeaderOf } from "./io/time-question.ts";
export { SWEEP_ENTRIES, sweepPauseMs } from "./log-sweeping.ts";
export { Maintenance } from "./maintenance/maintenance.ts";
export { readSchema, releaseVersion, runProgram } from "./program.ts";
export type { Hosting } from "./switch/agent-process.ts";
export { dnsCallersPathOf, enrolledPaths, type Issued, readSigners, storeIssued } from "./security/enrolled-files.ts";
export { askForSigners, callSigner, type SignerCall } from "./security/signer-client.ts";
export { checkFeatureFiles, type Feature, sectionsOf } from "./feature.ts";
export { Frontend } from "./listeners/frontend.ts";
export { anonymousRight, type ListenerAccess, type ListenerAuth } from "./listeners/listener-auth.ts";
export { withoutDroppedIndexes } from "./schema/dropped-indexes.ts";
export { revokedDigest } from "./access/revoked-hosts.ts";
export { PATINA } from "./events/event-record.ts";
export { learnRevokedHosts } from "./events/learned-revocations.ts";
export { recordOutages } from "./events/outage-recorder.ts";
export {
  addLocalAppsRoutes,
  awaitLocalApps,
  hasRoutersLocalApps,
  localAppsWithChanges,
  onLocalAppsChanged,
  takeLocalApps,
} from "./local-apps.ts";
export { bindFailure, featureAddresses, listenFailure } from "./config/listen-addresses.ts";
