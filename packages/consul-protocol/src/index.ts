/**
 * The parts of Consul's HTTP API that an agent's listener and the registrar share: errors, shapes, and definitions of services and
 * checks. It only parses and describes, and must not serve a request or run a check.
 */
export { BOUNDARY, type Entries, type Entry } from "./boundary.js";
export { consulApp, ConsulError, empty, json, jsonText, route, USUAL_HEADERS } from "./http.js";
export { addIdentityRoutes, type Self } from "./identity-routes.js";
export { relayed, type RelayedAnswer } from "./relay.js";
export {
  type Check,
  CHECK_STATUSES,
  type CheckStatus,
  completeCheck,
  readSeparateCheck,
  type SeparateCheck,
} from "./check.js";
export { type Dialect, isRecord, plainKey, plainKeys, UnsupportedCheck } from "./fields.js";
export { LISTED_FIELDS } from "./listed-fields.js";
export { foreignScopes, SCOPES } from "./scopes.js";
export { defaultPort, readService, type Service } from "./service.js";
export { checkOf, INDEXES, nodeId, registered, tagged } from "./shapes.js";
export { readWeight, WEIGHT_ADVICE, weightTags } from "./weights.js";
