/** Consul's HTTP API as far as it needs no consensus: the catalog and health routes of an agent, and the registration routes of a registrar. */
export { defaultConsulLimits } from "./answers.js";
export { type CatalogApi, catalogRoutes } from "./catalog-routes.js";
export { durationMs } from "./duration.js";
export { type Check, type CheckStatus, parseService, type Service } from "./service.js";
export { type Registrations, registrationRoutes } from "./registration-routes.js";
