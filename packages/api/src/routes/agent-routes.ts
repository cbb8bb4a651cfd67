/**
 * Builds the Hono app that serves an agent's HTTP API. The daemon calls `agentRoutes` with the interfaces (_ports_)
 * through which routes reach the agent. A request first passes the middleware for timing, access control and body
 * limits. It is then matched against the routes of the agent's _tier_ (regional or global), and last against the routes
 * that every agent has.
 */
import { AppError } from "@patina/base";
import { API, openApiDocument, type Tier } from "@patina/contract";
import { Hono } from "hono";
import type { Guard } from "../access/guard.ts";
import { guardRoutes, type TierAccess } from "../access/middleware.ts";
import { routesOf, serve } from "../serve.ts";
import { limitBodies } from "../server/body-limit.ts";
import { type BulkLimits, defaultBulkLimits } from "../bodies/bulk-limits.ts";
import { endBodyOfHead } from "../server/head-body.ts";
import { type OnAnswered, timeRoutes } from "../server/timing.ts";
import type { AccessPort } from "./access-ports.ts";
import { addAccessRoutes } from "./access-routes.ts";
import { type CatchingUp, tellIfBehind } from "./caught-up.ts";
import { addEventRoutes } from "./event-routes.ts";
import { addHandoffRoutes } from "./handoff-routes.ts";
import { addIntegrityRoutes } from "./integrity-routes.ts";
import { addMemberRoutes } from "./member-routes.ts";
import { addObjectRoutes, isObjectStream } from "./object-routes.ts";
import type {
  AgentPort,
  CheckpointsPort,
  GenerationsPort,
  IntegrityPort,
  LiveQueriesPort,
  OwnersPort,
} from "../ports.ts";
import { problemResponse } from "../problem.ts";
import { addRewriteRoutes, type RewritePort, type SalvagePort } from "./rewrite-routes.ts";
import { addSchemaRoutes } from "./schema-routes.ts";
import { addCheckpointRoutes } from "./checkpoint-routes.ts";
import { addSqlRoutes } from "./sql-routes.ts";
import { addStateRoutes } from "./state-routes.ts";
import { addSubscriptionRoutes } from "./subscription-routes.ts";

export interface ApiLimits {
  readonly bodyBytesMax: number;
  readonly parametersMax: number;
  readonly bulk: BulkLimits;
}

export const defaultApiLimits: ApiLimits = { bodyBytesMax: 8 << 20, parametersMax: 32_766, bulk: defaultBulkLimits };

export interface AgentRoutes extends TierAccess {
  readonly agent: AgentPort;
  readonly liveQueries: LiveQueriesPort;
  readonly checkpoints: CheckpointsPort;
  /** Undefined without an object store. */
  readonly generations: GenerationsPort | undefined;
  readonly integrity: IntegrityPort;
  readonly owners: OwnersPort;
  readonly rewrite: RewritePort;
  readonly salvage: SalvagePort;
  readonly access: AccessPort;
  readonly catchingUp: CatchingUp;
  /** Checks the callers. Without it, everybody may make every request. */
  readonly guard?: Guard;
  /** A monotonic clock. */
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
  readonly onAnswered?: OnAnswered;
  readonly limits?: ApiLimits;
  /** The tier's own routes, which take precedence. */
  readonly tierRoutes?: Hono;
}

export function agentRoutes(options: AgentRoutes): Hono {
  const limits = options.limits ?? defaultApiLimits;
  const app = new Hono();
  app.onError((thrown) => problemResponse(thrown));
  app.notFound((c) => {
    const hint = "GET /v1/openapi.json describes every route.";
    return problemResponse(new AppError("bad-request", `no such route: ${c.req.method} ${c.req.path}`, { hint }), {
      status: 404,
    });
  });
  const { role: tier } = options.agent.fleet;
  const { events } = options.agent;
  if (options.onAnswered !== undefined) app.use(timeRoutes(options.monotonicMs, options.onAnswered));
  app.use(endBodyOfHead);
  // Tell clients if this agent is still catching up, so that they can use another one. This comes before the guard,
  // which would reject a valid token that has not been replicated here yet.
  app.use(tellIfBehind(options.catchingUp));
  if (options.guard !== undefined) app.use(guardRoutes(options.guard, tier, options));
  app.use(limitBodies(limits.bodyBytesMax, isObjectStream));
  if (options.tierRoutes !== undefined) app.route("/", options.tierRoutes);
  addSqlRoutes(app, options.agent, options.monotonicMs, limits.parametersMax);
  addObjectRoutes(app, options.agent, limits.bulk);
  addSubscriptionRoutes(app, options.liveQueries, limits.parametersMax);
  addStateRoutes(app, options.agent);
  addEventRoutes(app, events, options.wallMs);
  addIntegrityRoutes(app, options.integrity, events);
  addSchemaRoutes(app, options.agent);
  addHandoffRoutes(app, options.agent, options.owners);
  addRewriteRoutes(app, options.rewrite, options.salvage, events);
  addMemberRoutes(app, options.agent);
  addCheckpointRoutes(app, options.checkpoints, options.generations);
  addAccessRoutes(app, options.access, events);
  addDocumentRoute(app, tier);
  return app;
}

/**
 * Serves the OpenAPI document. Call this after all other routes are added. The document is built at the first request,
 * and cached as text, because anybody may request it without a credential.
 */
function addDocumentRoute(app: Hono, tier: Tier): void {
  let text: string | undefined;
  serve(app, API.getDocument, (c) => {
    text ??= JSON.stringify(openApiDocument(routes, tier));
    return c.body(text, 200, { "content-type": "application/json" });
  });
  // The routes are listed last, so that the document includes its own route.
  const routes = routesOf(app);
}
