/**
 * Builds the HTTP server for a Hono app, such as an agent's API. It adds timeouts and limits, WebSockets, and an
 * optional fast path that serves frequent lookups before Hono sees them. The server does not listen itself: `openPort`
 * accepts the connections, handles TLS, and passes them in.
 */
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { getRequestListener } from "@hono/node-server";
import type { AppError } from "@patina/base";
import { hasOverdueJobs } from "@patina/system";
import type { Hono } from "hono";
import type { Guard } from "../access/guard.ts";
import type { TierAccess } from "../access/middleware.ts";
import { apiRequestOf, quickRequestOf } from "../access/node-request.ts";
import { problemResponse } from "../problem.ts";
import type { Level } from "../rights.ts";
import { type DirectRoute, withFastPath } from "./direct-route.ts";
import { openLastingPort } from "./lasting-port.ts";
import { closeAfterDroppedRequests } from "./dropped-requests.ts";
import { limitHeadersAfterOffers, ServerRequest } from "./offers.ts";
import { limitPipelining } from "./pipelining.ts";
import { destroyOnError, type ListenAt, type Port, type PortOptions, type Protocol } from "./port.ts";
import { refuseUnreadable, responseToUnrouted } from "./refusal.ts";
import type { RequestGate, RequestKind, RequestProtocol } from "./request-gate.ts";
import { defaultServerLimits, type ServerLimits } from "./server-limits.ts";
import { type AdmitSocket, type SocketHandler, serveSockets } from "./sockets.ts";
import { takeUpgrades } from "./upgrades.ts";

/** How long a client may take to send a request: an import can be many gigabytes. */
const REQUEST_MS_MAX = 3_600_000;
/**
 * How long an idle connection is kept. This is longer than a load balancer's 60 s, because the balancer might otherwise
 * send a request just as the server closes the connection.
 */
const IDLE_MS_MAX = 65_000;
/** How long running requests and event streams may continue after the stop. */
const LAST_ANSWERS_MS = 500;
/** How long a client may be silent after it has connected. */
const FIRST_BYTE_MS = 60_000;

/** The handlers that bypass Hono, and the settings with which their requests are authorised. */
export interface ExtraHandlers extends TierAccess {
  /** Handlers of WebSockets, by path. */
  readonly sockets?: ReadonlyMap<string, SocketHandler>;
  /** Answers a request that resolves an app, or returns undefined to leave it to Hono. */
  readonly direct?: DirectRoute;
  readonly guard?: Guard | undefined;
  /** What callers without a credential may do here. */
  readonly anonymous?: Level | undefined;
  readonly limits?: Partial<ServerLimits>;
  /** Without this, every request is `ordinary`. */
  readonly kindOf?: (request: IncomingMessage) => RequestKind;
}

/**
 * Serves an app at an address, for programs other than agents. Agents use `Daemon.listen` instead. Rejects with Node's
 * error if the address cannot be used.
 */
export async function serveApi(app: Hono, at: ListenAt, extra: ExtraHandlers & PortOptions = {}): Promise<Port> {
  const protocol = httpProtocol(app, extra);
  const port = await openLastingPort(at, protocol, extra);
  port.open(protocol);
  return port;
}

export function httpProtocol(app: Hono, extra: ExtraHandlers = {}): RequestProtocol {
  const { sockets = new Map<string, SocketHandler>(), guard, anonymous, kindOf = () => "ordinary" } = extra;
  const limits = { ...defaultServerLimits, ...extra.limits };
  const admitSocket: AdmitSocket = async (request, path, need) =>
    guard?.admit(apiRequestOf(request, anonymous, request.socket), { ...need, route: `GET ${path}` });
  return {
    handler: { onRequest: requestListener(app, extra, limits), kindOf, ...serveSockets(sockets, admitSocket, limits) },
    createServer: (gate) => httpServer(gate, limits, sockets.size > 0),
    refuse: refuseRequest,
  };
}

function refuseRequest(_request: IncomingMessage, response: ServerResponse, error: AppError): void {
  const problem = problemResponse(error);
  problem
    .text()
    .then((body) => response.writeHead(problem.status, Object.fromEntries(problem.headers)).end(body))
    .catch(() => response.destroy());
}

function httpServer(gate: RequestGate, limits: ServerLimits, hasSockets: boolean): Protocol {
  const { headerBytesMax } = limits;
  const server = createServer(
    {
      IncomingMessage: ServerRequest,
      requestTimeout: REQUEST_MS_MAX,
      keepAliveTimeout: IDLE_MS_MAX,
      maxHeaderSize: headerBytesMax,
    },
    afterOverdueJobs((request, response) => destroyOnError(request.socket, () => gate.onRequest(request, response))),
  );
  server.on("clientError", (error: Error, stream: Socket) => refuseUnreadable(error, stream, headerBytesMax));
  // Without a listener Node ignores upgrade offers, and answers such requests normally.
  const closeUpgraded = hasSockets ? takeUpgrades(server, limits.upgradeWaitMs, gate.onUpgrade.bind(gate)) : undefined;
  limitHeadersAfterOffers(server, headerBytesMax);
  closeAfterDroppedRequests(server);
  server.emit("listening"); // Node starts to time out stalled requests only after this event.
  return {
    onConnection: (socket) => void server.emit("connection", socket),
    tls: { names: ["http/1.1"], asksForCertificate: true, silentMs: FIRST_BYTE_MS },
    connectionsMax: limits.connectionsMax,
    lastAnswersMs: LAST_ANSWERS_MS,
    close: () => {
      closeUpgraded?.();
      server.close(); // Also ends idle connections.
    },
  };
}

/**
 * After a stall, Node may read its sockets before it runs its timers. Lookups would then be served before the agent has
 * noticed that its replica is stale. A new timer alone could overtake those jobs, because Node runs timers of equal
 * duration together. An immediate that is set from that timer runs after all of them.
 */
function afterOverdueJobs(listener: RequestListener): RequestListener {
  return (request, response) => {
    if (request.method !== "GET" || !hasOverdueJobs()) return listener(request, response);
    const serve = (): void => {
      if (!request.socket.destroyed) listener(request, response);
    };
    setTimeout(() => setImmediate(serve));
  };
}

/** Offers each request to the fast path (`direct`) if its caller may resolve apps, and passes the rest to Hono. */
function requestListener(app: Hono, extra: ExtraHandlers, { pipelinedMax }: ServerLimits): RequestListener {
  const { direct = () => undefined, guard, anonymous } = extra;
  // The access middleware reads `anonymous` from Hono's `env`. This function is deliberately not async, so that a
  // response which is ready at once is sent without further delay.
  const fetchFromApp: Parameters<typeof getRequestListener>[0] =
    anonymous === undefined ? app.fetch : (request, env) => app.fetch(request, { ...env, anonymous });
  const serveWithHono = getRequestListener(fetchFromApp, { hostname: "localhost", errorHandler: responseToUnrouted });
  const honoListener: typeof serveWithHono = (request, response) => {
    // Hono discards the rest of a refused body, so that the connection can be used again. The web stream that the route
    // has stopped reading would pause the request, and Hono would then close a connection that the client has reused.
    if (request.method !== "GET") response.once("finish", () => request.removeAllListeners("data"));
    return serveWithHono(request, response);
  };
  const mayResolveApps = (request: IncomingMessage): boolean =>
    guard === undefined || guard.tryAdmitLookup(quickRequestOf(request, anonymous));
  return withFastPath(direct, limitPipelining(honoListener, pipelinedMax), mayResolveApps);
}
