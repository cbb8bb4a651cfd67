/**
 * The HTTP API of an agent. This package has the server, the access guard, the routes that regional agents and routers
 * share, the format of errors, and the client that commands and agents use. Routes reach the agent only through
 * interfaces called _ports_, which the daemon implements. They must not open the database, or make any decision about
 * replication.
 */
export { rightMissing } from "./access/access-errors.ts";
export type { ApiRequest, RequestedAccess } from "./access/api-request.ts";
export { ACCESS_MODES, Guard } from "./access/guard.ts";
export type { UsedCredential } from "./access/credential-rules.ts";
export { hashOf, idInToken, newTokenText } from "./access/token-text.ts";
export type { RequestHandle, AdmittedRequest } from "./access/lease.ts";
export { assertMayAccessApp, admittedRequestOf } from "./access/middleware.ts";
export {
  countsAsUse,
  type ExpiringCredential,
  expiryWarningsText,
  expiryWarningText,
  isNearExpiry,
  type ValidityPeriod,
  WARN_BEFORE_MS,
} from "./access/expiry-warnings.ts";
export {
  checkToken,
  type Extension,
  needsOperatorSignature,
  type StoredToken,
  expiryAfterExtension,
  type TokenOrigin,
  type TokenRules,
} from "./access/token-check.ts";
export { apiRequestOf, quickRequestOf } from "./access/node-request.ts";
export { originOrHostProblem, isSafeName, nameIn } from "./access/origin.ts";
export { type Caller, type Level, LEVELS, mayCall, scopeText } from "./rights.ts";
export type {
  AccessPort,
  JoinTokensPort,
  KeptTokens,
  ListedJoinToken,
  Revocation,
  TokensPort,
} from "./routes/access-ports.ts";
export { agentRoutes, defaultApiLimits } from "./routes/agent-routes.ts";
export { admitWhileBehind, type CatchingUp, CAUGHT_UP_HEADER, notCaughtUp } from "./routes/caught-up.ts";
export { changesIn } from "./routes/schema-routes.ts";
export { kindOfRequest, serve } from "./serve.ts";
export { socketOptions } from "./socket-options.ts";
export { JSON_DEPTH_MAX } from "./bodies/json-limits.ts";
export { LongNumber, parseExactly, parseKeepingReals, stringifyExactly } from "./bodies/exact-json.ts";
export { assertFewStatements, namedParameters } from "./bodies/statement.ts";
export { jsonBody } from "./bodies/json-body.ts";
export { bodyOf, LIST_ITEMS_MAX } from "./bodies/declared-body.ts";
export type { RewriteAnswer, RewriteBatch, SalvageFile, SalvagePort, UnsavedRows } from "./routes/rewrite-routes.ts";
export { toValues } from "./bodies/object-line.ts";
export { linesOf } from "./bodies/ndjson-lines.ts";
export { closeDistrustedConnections } from "./client-pools.ts";
export { type Identity, useIdentity } from "./client-identity.ts";
export { type LoadResult, type RejectedLine, PatinaClient, type Sign } from "./client.ts";
export type { Actor, RecordedAction, ActionOutcome, EventsPort } from "./events-port.ts";
export { deadlineSignal } from "./deadline.ts";
export type {
  AgentPort,
  Requester,
  BucketDocument,
  CheckpointsPort,
  CheckpointStorePort,
  FleetPort,
  GenerationsPort,
  IntegrityPort,
  OwnersPort,
  Readiness,
  RepairReport,
} from "./ports.ts";
export { errorOf, problemOf, problemResponse } from "./problem.ts";
export type { DirectAnswer, DirectRoute } from "./server/direct-route.ts";
export { closeAfterDroppedRequests } from "./server/dropped-requests.ts";
export type { Certificate } from "./server/optional-tls.ts";
export { type LastingPort, openLastingPort, type Service } from "./server/lasting-port.ts";
export type { RequestGate, RequestKind, RequestProtocol } from "./server/request-gate.ts";
export { openPort, type Port, type Protocol } from "./server/port.ts";
export { type ExtraHandlers, httpProtocol, serveApi } from "./server/server.ts";
export type { ApiSocket } from "./server/api-socket.ts";
export type { SocketHandler } from "./server/sockets.ts";
export { defaultServerLimits } from "./server/server-limits.ts";
export { defaultBodyBudget } from "./server/body-budget.ts";
