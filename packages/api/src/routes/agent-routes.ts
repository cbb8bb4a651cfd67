/**
 * Builds the Hono app that serves an agent's HTTP API. It installs the middleware for timing, access control and body
 * limits, then the routes of the agent's tier, and then the routes that every agent has. The routes for SQL, health and
 * checkpoints are defined here. `/v1/transactions`, `/v1/queries` and `/v1/subscriptions` use Corrosion's formats, for
 * compatibility.
 */
import { AppError, shortened, type WriteOutcome } from "@patina/base";
import { API, type GivenAnswer, NDJSON, openApiDocument, type Tier } from "@patina/contract";
import { type Context, Hono } from "hono";
import { stream } from "hono/streaming";
import type { Guard } from "../access/guard.js";
import { guardRoutes, isReader, leaseOf, type TierAccess } from "../access/middleware.js";
import { routesOf, serve } from "../serve.js";
import { limitBodies } from "../server/body-limit.js";
import { type BulkLimits, defaultBulkLimits } from "../bodies/bulk-load.js";
import { endBodyOfHead } from "../server/head-body.js";
import { type OnAnswered, timeRoutes } from "../server/timing.js";
import { jsonBody } from "../bodies/json-body.js";
import { type AccessPort, addAccessRoutes } from "./access-routes.js";
import { tellIfBehind } from "./caught-up.js";
import { addEventRoutes } from "./event-routes.js";
import { addHandoffRoutes } from "./handoff-routes.js";
import { addIntegrityRoutes } from "./integrity-routes.js";
import { addMemberRoutes } from "./member-routes.js";
import { addObjectRoutes, isObjectStream } from "./object-routes.js";
import type {
  AgentPort,
  AttachOptions,
  CheckpointsPort,
  GenerationsPort,
  IntegrityPort,
  LiveQueriesPort,
  LiveQuery,
  OwnersPort,
} from "../ports.js";
import { problemOf, problemResponse } from "../problem.js";
import { addRewriteRoutes, type RewritePort, type SalvagePort } from "./rewrite-routes.js";
import { addSchemaRoutes } from "./schema-routes.js";
import { parseStatement, parseTransaction, STATEMENT_LIST } from "../bodies/statement.js";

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
  /** Returns false while this agent's replica may lack rows that its cluster has. */
  readonly hasCaughtUp: () => boolean;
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

export function agentRoutes(parts: AgentRoutes): Hono {
  const limits = parts.limits ?? defaultApiLimits;
  const app = new Hono();
  app.onError((thrown) => problemResponse(thrown));
  app.notFound((c) => {
    const hint = "GET /v1/openapi.json describes every route.";
    return problemResponse(new AppError("bad-request", `no such route: ${c.req.method} ${c.req.path}`, { hint }), {
      status: 404,
    });
  });
  const { role: tier } = parts.agent.fleet;
  const { events } = parts.agent;
  if (parts.onAnswered !== undefined) app.use(timeRoutes(parts.monotonicMs, parts.onAnswered));
  app.use(endBodyOfHead);
  // This comes before the guard, because an agent that is behind may not have received the caller's token yet.
  app.use(tellIfBehind(parts.hasCaughtUp));
  if (parts.guard !== undefined) app.use(guardRoutes(parts.guard, tier, parts));
  app.use(limitBodies(limits.bodyBytesMax, isObjectStream));
  if (parts.tierRoutes !== undefined) app.route("/", parts.tierRoutes);
  addSqlRoutes(app, parts, limits);
  addObjectRoutes(app, parts.agent, limits.bulk);
  addSubscriptionRoutes(app, parts, limits);
  addStateRoutes(app, parts);
  addEventRoutes(app, events, parts.wallMs);
  addIntegrityRoutes(app, parts.integrity, events);
  addSchemaRoutes(app, parts.agent);
  addHandoffRoutes(app, parts.agent, parts.owners);
  addRewriteRoutes(app, parts.rewrite, parts.salvage, events);
  addMemberRoutes(app, parts.agent);
  addCheckpointRoutes(app, parts.checkpoints, parts.generations);
  addAccessRoutes(app, parts.access, events);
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

function addSqlRoutes(app: Hono, { agent, monotonicMs }: AgentRoutes, limits: ApiLimits): void {
  serve(app, API.transact, async (c) => {
    const startedMs = monotonicMs();
    const statements = parseTransaction(await jsonBody(c, STATEMENT_LIST), limits.parametersMax);
    const outcome = await agent.write({ kind: "statements", statements }, leaseOf(c));
    return transactionAnswer(outcome, agent.origin, (monotonicMs() - startedMs) / 1000);
  });

  serve(app, API.query, async (c) => {
    const startedMs = monotonicMs();
    // At a router, the tier's own route handles a query with `scope`, so such a query gets here only at a worker.
    if (c.req.query("scope") !== undefined)
      throw new AppError("bad-request", "a worker cannot query other regions", {
        hint: "Ask a router, or leave scope out.",
      });
    const { sql, params } = parseStatement(await jsonBody(c), limits.parametersMax);
    const { columns, batches } = await agent.query(sql, params, timeoutMs(c), leaseOf(c));
    c.header("content-type", NDJSON);
    return stream(c, async (out) => {
      out.onAbort(() => void batches.return());
      await out.write(`${JSON.stringify({ columns })}\n`);
      try {
        for await (const lines of batches) await out.write(lines);
        await out.write(`${JSON.stringify({ eoq: { time: (monotonicMs() - startedMs) / 1000 } })}\n`);
      } catch (thrown) {
        // The status has already been sent, so the error becomes the stream's last line instead of `eoq` (end of
        // query).
        const { detail, code, hint } = problemOf(thrown);
        await out.write(`${JSON.stringify({ error: detail, code, hint })}\n`);
      }
    });
  });
}

function transactionAnswer(
  outcome: WriteOutcome,
  origin: string,
  time: number,
): GivenAnswer<typeof API.transact> | Response {
  if (!outcome.ok) return problemResponse(outcome.error, { results: [{ error: shortened(outcome.error.message) }] });
  return {
    results: outcome.rowsAffected.map((rows) => ({ rows_affected: rows, time })),
    time,
    version: outcome.change?.version ?? null,
    actor_id: origin,
  };
}

function addSubscriptionRoutes(app: Hono, { liveQueries }: AgentRoutes, limits: ApiLimits): void {
  serve(app, API.subscribe, async (c) => {
    const { sql, params } = parseStatement(await jsonBody(c), limits.parametersMax);
    return streamLive(c, await liveQueries.open(sql, params, attachOptions(c), leaseOf(c).signal));
  });
  serve(app, API.resumeSubscription, async (c) => {
    return streamLive(c, await liveQueries.attach(c.req.param("id"), attachOptions(c)));
  });
}

function streamLive(c: Context, { id, hash, lines }: LiveQuery): Response {
  c.header("content-type", NDJSON);
  c.header("corro-query-id", id);
  c.header("corro-query-hash", hash);
  // The header confirms that marks will be sent, because agents of earlier releases ignore the parameter.
  if (c.req.query("marks") === "true") c.header("patina-marks", "true");
  return stream(c, async (out) => {
    out.onAbort(() => void lines.return());
    if (c.req.raw.signal.aborted) await lines.return(); // The client disconnected during the query's first run.
    for await (const line of lines) await out.write(line);
  });
}

function addStateRoutes(app: Hono, { agent }: AgentRoutes): void {
  serve(app, API.getDigest, (c) => {
    return { cluster: agent.cluster, node: agent.nodeId, ...agent.digest(c.req.query("buckets")) };
  });
  // The cluster's name tells a client which of its credentials to use.
  serve(app, API.getLiveness, () => ({ status: "ok" as const, cluster: agent.cluster.name }));
  serve(app, API.getReadiness, (c) => {
    const readiness = agent.readiness();
    // The reasons mention addresses and data. A caller without the read permission therefore gets only the result, and
    // the certificate's expiry, which TLS reveals anyway.
    const { ready, certificate_ended: ended } = readiness;
    const shown = isReader(c) ? readiness : { ready, ...(ended === undefined ? {} : { certificate_ended: ended }) };
    if (!readiness.ready) c.status(503);
    return shown;
  });
  serve(app, API.getMetrics, async (c) =>
    c.text(await agent.metrics(), 200, { "content-type": "text/plain; version=0.0.4" }),
  );
}

function addCheckpointRoutes(app: Hono, checkpoints: CheckpointsPort, generations: GenerationsPort | undefined): void {
  serve(app, API.listCheckpoints, async () => ({ checkpoints: await checkpoints.list() }));
  serve(app, API.createCheckpoint, async () => checkpoints.create());
  serve(app, API.getCheckpoint, async (c) => checkpoints.show(c.req.param("id")));
  serve(app, API.verifyCheckpoint, async (c) => {
    return await checkpoints.verify(c.req.param("id"), c.req.query("data") !== "false");
  });
  serve(app, API.drillCheckpoint, async (c) => checkpoints.drill(c.req.param("id")));
  serve(app, API.listCheckpointNotes, () => ({ notes: checkpoints.notes(), waitingMs: checkpoints.waitingMs() }));
  serve(app, API.countBeyondCheckpoint, async (c) => ({ rows: await checkpoints.beyond(c.req.param("id")) }));
  serve(app, API.probeStore, async () => ({ key: await checkpoints.probe() }));
  serve(app, API.getPendingRestore, async () => ({ pending: (await generations?.pending()) ?? null }));
  serve(app, API.checkGeneration, async () => ({ generation: await generations?.check() }));
}

function timeoutMs(c: Context): number | undefined {
  const text = c.req.query("timeout");
  if (text === undefined) return undefined;
  const seconds = Number(text);
  if (seconds > 0 && seconds <= 3600) return seconds * 1000;
  throw new AppError("bad-request", `timeout=${text} is not a number of seconds up to 3600`, {
    hint: "Write ?timeout=30.",
  });
}

function attachOptions(c: Context): AttachOptions {
  const text = c.req.query("from");
  // For Corrosion's clients 0 means "from the start".
  const from = text === undefined || text === "0" ? undefined : Number(text);
  if (from !== undefined && (!Number.isSafeInteger(from) || from < 0)) {
    throw new AppError("bad-request", `from=${text} is not a change id`, { hint: "Use the last change id you saw." });
  }
  const isSet = (name: string): boolean => c.req.query(name) === "true";
  return {
    from,
    skipRows: isSet("skip_rows"),
    mayReset: isSet("reset"),
    isRanked: isSet("ordered"),
    isMarked: isSet("marks"),
    share: leaseOf(c).share,
    mayReadSecrets: leaseOf(c).mayReadSecrets,
  };
}
