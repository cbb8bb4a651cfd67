/**
 * The HTTP API of an agent. This package has the server, the access guard, the routes that regional agents and routers
 * share, the format of errors, and the client that commands and agents use. Routes reach the agent only through
 * interfaces called _ports_, which the daemon implements. They must not open the database, or make any decision about
 * replication.
 */
export { rightMissing } from "./access/access-errors.js";
export type { ApiRequest, RequestedAccess } from "./access/api-request.js";
export { ACCESS_MODES, Guard } from "./access/guard.js";
export type { UsedCredential } from "./access/credential-rules.js";
export { hashOf, idInToken, newTokenText } from "./access/token-text.js";
export type { RequestHandle, AdmittedRequest } from "./access/lease.js";
export { assertMayAccessApp, admittedRequestOf } from "./access/middleware.js";
export {
  countsAsUse,
  type ExpiringCredential,
  expiryWarningsText,
  expiryWarningText,
  isNearExpiry,
  type ValidityPeriod,
  WARN_BEFORE_MS,
} from "./access/expiry-warnings.js";
export {
  checkToken,
  type Extension,
  needsOperatorSignature,
  type StoredToken,
  expiryAfterExtension,
  type TokenOrigin,
  type TokenRules,
} from "./access/token-check.js";
export { apiRequestOf, quickRequestOf } from "./access/node-request.js";
export { originOrHostProblem, isSafeName, nameIn } from "./access/origin.js";
export { type Caller, type Level, LEVELS, mayCall, scopeText } from "./rights.js";
export type {
  AccessPort,
  JoinTokensPort,
  KeptTokens,
  ListedJoinToken,
  Revocation,
  TokensPort,
} from "./routes/access-ports.js";
export { agentRoutes, defaultApiLimits } from "./routes/agent-routes.js";
export { changesIn } from "./routes/schema-routes.js";
export { serve } from "./serve.js";
export { socketOptions } from "./socket-options.js";
export { JSON_DEPTH_MAX } from "./bodies/json-limits.js";
export { LongNumber, parseExactly, parseKeepingReals, stringifyExactly } from "./bodies/exact-json.js";
export { assertFewStatements, namedParameters } from "./bodies/statement.js";
export { jsonBody } from "./bodies/json-body.js";
export { bodyOf, LIST_ITEMS_MAX } from "./bodies/declared-body.js";
export type { RewriteAnswer, RewriteBatch, SalvageFile, SalvagePort } from "./routes/rewrite-routes.js";
export { toValues } from "./bodies/object-line.js";
export { linesOf } from "./bodies/ndjson-lines.js";
export { closeDistrustedConnections } from "./client-pools.js";
export { type Identity, useIdentity } from "./client-identity.js";
export { type LoadResult, type RejectedLine, PatinaClient, type Sign } from "./client.js";
export type { Actor, RecordedAction, ActionOutcome, EventsPort } from "./events-port.js";
export { deadlineSignal } from "./deadline.js";
export type {
  AgentPort,
  Requester,
  BucketDocument,
  CheckpointsPort,
  CheckpointStorePort,
  FleetPort,
  IntegrityPort,
  OwnersPort,
  Readiness,
  RepairReport,
} from "./ports.js";
export { errorOf, problemOf, problemResponse } from "./problem.js";
export type { DirectAnswer, DirectRoute } from "./server/direct-route.js";
export type { Certificate } from "./server/optional-tls.js";
export { openPort, type Port, type Protocol } from "./server/port.js";
export { type ExtraHandlers, httpProtocol, serveApi } from "./server/server.js";
export type { ApiSocket } from "./server/api-socket.js";
export type { SocketHandler } from "./server/sockets.js";
export { defaultServerLimits } from "./server/server-limits.js";
export { defaultBodyBudget } from "./server/body-budget.js";
