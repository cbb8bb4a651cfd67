/**
 * This package has the parts of Consul's HTTP API that two programs share: the agent, which serves Consul's lookups,
 * and the registrar (`patina register`), which accepts Consul's registrations. It contains error handling, response
 * formats, and the parsers for service and check definitions. It only parses and describes, and must not run a server
 * or a health check itself.
 */
export { BOUNDARY } from "./boundary.js";
export type { Entries, Entry } from "./boundary-entries.js";
export { type Check, completeCheck, readSeparateCheck, type SeparateCheck } from "./check.js";
export { CHECK_STATUSES, type CheckStatus } from "./check-schema.js";
export { type Dialect, isRecord, normalizeFieldName, normalizeFields, UnsupportedCheck } from "./fields.js";
export { consulApp, ConsulError, empty, json, jsonText, route, USUAL_HEADERS } from "./http.js";
export { addIdentityRoutes, type Self } from "./identity-routes.js";
export { LISTED_FIELDS } from "./listed-fields.js";
export { type RelayedAnswer, toRelayedAnswer } from "./relay.js";
export { SCOPES, unsupportedScopesIn } from "./scopes.js";
export { defaultPort, readService, type Service, taggedAddressesFor } from "./service.js";
export { checkOf, consulServiceFields, INDEXES, nodeId } from "./shapes.js";
export { readWeight, weightTags } from "./weights.js";
