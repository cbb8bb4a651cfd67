/**
 * The entry point `@patina/regional/hosts`, which exists for the simulator. It exports the classes with which a
 * regional agent tracks its region's hosts and answers lookups, so that simulations run the production code.
 */
export { AppReader } from "./machines/app-reader.ts";
export type { HostAgent, RouterReports } from "./machines/host-agent.ts";
export { RegionAppStates } from "./machines/region-app-states.ts";
export { staleMsOf } from "./machines/staleness.ts";
export { StandaloneDecision } from "./routers/standalone-decision.ts";
export { SCHEMA_FILES } from "./tier.ts";
export { WorkerTracking } from "./workers/worker-tracking.ts";
