/** What the simulator needs to play the life cycle of hosts with a regional agent's own classes. */
export type { HostAgent, Witness } from "./machines/host-agent.js";
export { SCHEMA_FILES } from "./tier.js";
export { WorkerParts } from "./workers/worker-parts.js";
