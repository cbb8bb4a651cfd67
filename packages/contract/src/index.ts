/**
 * The contract of the HTTP API. Each route is declared once, with the permission (`right`) that it needs, the schemas
 * of its request and response, and whether it is safe to retry. The server's checks, the client's types and the
 * manual's reference are all derived from these declarations. This package must not contain handlers, and must never
 * drop a route or a field that has been released.
 */
export { API, type Api, ROUTES_BY_TOPIC } from "./all-routes.ts";
export { openApiDocument } from "./openapi.ts";
export { type Level, LEVELS, type RouteRight } from "./rights.ts";
export { type Method, NDJSON, type Route, type Tier } from "./route.ts";
export type { Answer, Arguments, Body, GivenAnswer, PathOf } from "./route-signature.ts";
export { type UrlParameters, urlOf } from "./route-url.ts";
export { APPS_PAGE_MAX, HISTORY_PAGE, INSTANCES_PAGE } from "./routes/apps.ts";
export { QUARANTINE_PAGE } from "./routes/cluster.ts";
export { EVENTS_PAGE, OPERATION_HEADER, type ReportedAction } from "./routes/events.ts";
export { REWRITE_ROWS_MAX } from "./routes/recovery.ts";
export { PUBLISHED_ROWS_MAX, sentStamp } from "./routes/tiers.ts";
export { TIMELINE_PAGE } from "./routes/timeline.ts";
export { DRAIN_WAIT_MS_MAX } from "./routes/workers.ts";
export { MOVED_TABLE } from "./shapes/move.ts";
export {
  EMPTIED_APPS_MAX,
  HEALTH_FILTERS,
  HEALTH_GROUPS,
  HEALTH_PAGE_MAX,
  UNHEALTHY_APPS_MAX,
} from "./routes/health.ts";
