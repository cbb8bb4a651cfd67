/**
 * The entry point `@patina/regional/hosts`, which exists for the simulator. It exports the classes with which a
 * regional agent tracks its region's hosts and answers lookups, so that simulations run the production code.
 */
export { AppReader } from "./machines/app-reader.js";
export type { HostAgent, RouterReports } from "./machines/host-agent.js";
export { RegionAppStates } from "./machines/region-app-states.js";
export { staleMsOf } from "./machines/staleness.js";
export { StandaloneDecision } from "./routers/standalone-decision.js";
export { SCHEMA_FILES } from "./tier.js";
export { WorkerTracking } from "./workers/worker-tracking.js";
