/** Keeps a worker's rows equal to its containers and services, and runs their health checks. */
export { consulListener, ownAgent } from "./catalog-relay.js";
export { ConsulAgent } from "./consul-agent.js";
export { Docker } from "./docker.js";
export { OwnRows, type SourceName, SOURCES } from "./own-rows.js";
export { Registrar, type Source } from "./registrar.js";
export { ServiceFiles } from "./service-files.js";
