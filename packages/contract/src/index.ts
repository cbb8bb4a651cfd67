/**
 * The contract of the HTTP API. Each route is declared once, with the permission (`right`) that it needs, the schemas
 * of its request and response, and whether it is safe to retry. The server's checks, the client's types and the
 * manual's reference are all derived from these declarations. This package must not contain handlers, and must never
 * drop a route or a field that has been released.
 */
export { API, type Api, ROUTES_BY_TOPIC } from "./all-routes.js";
export { openApiDocument } from "./openapi.js";
export { type Level, LEVELS, type RouteRight } from "./rights.js";
export { type Method, NDJSON, type Route, type Tier } from "./route.js";
export type { Answer, Arguments, Body, GivenAnswer, PathOf } from "./route-signature.js";
export { type UrlParameters, urlOf } from "./route-url.js";
export { APPS_PAGE_MAX, HISTORY_PAGE, INSTANCES_PAGE } from "./routes/apps.js";
export { QUARANTINE_PAGE } from "./routes/cluster.js";
export { EVENTS_PAGE, OPERATION_HEADER, type ReportedAction } from "./routes/events.js";
export { REWRITE_ROWS_MAX } from "./routes/recovery.js";
export { PUBLISHED_ROWS_MAX, sentStamp } from "./routes/tiers.js";
export { TIMELINE_PAGE } from "./routes/timeline.js";
export { DRAIN_WAIT_MS_MAX } from "./routes/workers.js";
export { MOVED_TABLE } from "./shapes/move.js";
export {
  EMPTIED_APPS_MAX,
  HEALTH_FILTERS,
  HEALTH_GROUPS,
  HEALTH_PAGE_MAX,
  UNHEALTHY_APPS_MAX,
} from "./routes/health.js";
