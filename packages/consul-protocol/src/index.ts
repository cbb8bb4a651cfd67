/**
 * This package has the parts of Consul's HTTP API that two programs share: the agent, which serves Consul's lookups,
 * and the registrar (`patina register`), which accepts Consul's registrations. It contains error handling, response
 * formats, and the parsers for service and check definitions. It only parses and describes, and must not run a server
 * or a health check itself.
 */
export { BOUNDARY } from "./boundary.ts";
export type { Entries, Entry } from "./boundary-entries.ts";
export { type Check, completeCheck, readSeparateCheck, type SeparateCheck } from "./check.ts";
export { CHECK_STATUSES, type CheckStatus } from "./check-schema.ts";
export { type Dialect, isRecord, normalizeFieldName, normalizeFields, UnsupportedCheck } from "./fields.ts";
export { consulApp, ConsulError, empty, json, jsonText, route, USUAL_HEADERS } from "./http.ts";
export { addIdentityRoutes, type Self } from "./identity-routes.ts";
export { LISTED_FIELDS } from "./listed-fields.ts";
export { type RelayedAnswer, toRelayedAnswer } from "./relay.ts";
export { SCOPES, unsupportedScopesIn } from "./scopes.ts";
export { defaultPort, readService, type Service, taggedAddressesFor } from "./service.ts";
export { checkOf, consulServiceFields, INDEXES, nodeId } from "./shapes.ts";
export { readWeight, weightTags } from "./weights.ts";
