/**
 * The entry point `@patina/regional/hosts`, which exists for the simulator. It exports the classes with which a
 * regional agent tracks hosts as they join, fail and are removed, so that simulations run the production code.
 */
export type { HostAgent, RouterReports } from "./machines/host-agent.js";
export { SCHEMA_FILES } from "./tier.js";
export { WorkerTracking } from "./workers/worker-parts.js";
