/** Serves a hono app over HTTP, with WebSockets and an optional handler that answers hot requests before hono sees them. */
import { createServer, type IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { getRequestListener } from "@hono/node-server";
import type { Hono } from "hono";
import type { Guard } from "../access/guard.js";
import type { TierAccess } from "../access/middleware.js";
import { apiRequestOf, quickRequestOf } from "../access/node-request.js";
import type { Level } from "../rights.js";
import { type DirectRoute, inFront } from "./direct-route.js";
import { limitPipelining } from "./pipelining.js";
import { endingOnError, type ListenAt, openPort, type Port, type PortOptions, type Protocol } from "./port.js";
import { refuseUnreadable } from "./refusal.js";
import { defaultServerLimits, type ServerLimits } from "./server-limits.js";
import { type AdmitSocket, type SocketHandler, serveSockets } from "./sockets.js";

/** How long a client may take to send a request: an import can be many gigabytes. */
const REQUEST_MS_MAX = 3_600_000;
/** Longer than a load balancer keeps an idle connection (60 s), since it may send a request at the moment of the close. */
const IDLE_MS_MAX = 65_000;
/** How long running requests and event streams may continue after the stop. */
const LAST_ANSWERS_MS = 500;
/** How long a client may be silent after it has connected. */
const FIRST_BYTE_MS = 60_000;

/** Handlers for what hono does not serve, and what the server needs for access. */
export interface ExtraHandlers extends TierAccess {
  /** Handlers of WebSockets, by path. */
  readonly sockets?: ReadonlyMap<string, SocketHandler>;
  /** Answers a request that resolves an app, or returns undefined to leave it to hono. */
  readonly direct?: DirectRoute;
  readonly guard?: Guard | undefined;
  /** What callers without a credential may do here. */
  readonly anonymous?: Level | undefined;
  readonly limits?: Partial<ServerLimits>;
}

/** For programs other than agents, which use `Daemon.listen`. Rejects with Node's error when the address cannot be used. */
export async function serveApi(app: Hono, at: ListenAt, extra: ExtraHandlers & PortOptions = {}): Promise<Port> {
  return openPort(at, httpProtocol(app, extra), extra);
}

export function httpProtocol(app: Hono, extra: ExtraHandlers = {}): Protocol {
  const { sockets = new Map<string, SocketHandler>(), direct = () => undefined, guard, anonymous } = extra;
  // Not an async function: an answer that is ready at once is sent without another turn of the event loop.
  const answer: Parameters<typeof getRequestListener>[0] =
    anonymous === undefined ? app.fetch : (request, env) => app.fetch(request, { ...env, anonymous });
  const framework = getRequestListener(answer, { hostname: "localhost" });
  const isReader = (request: IncomingMessage): boolean =>
    guard === undefined || guard.isReader(quickRequestOf(request, anonymous));
  const limits = { ...defaultServerLimits, ...extra.limits };
  const listener = inFront(direct, limitPipelining(framework, limits.pipelinedMax), isReader);
  const admit: AdmitSocket = async (request, path, need) =>
    guard?.admit(apiRequestOf(request, anonymous, request.socket), { ...need, route: `GET ${path}` });
  const { headerBytesMax } = limits;
  const server = createServer(
    { requestTimeout: REQUEST_MS_MAX, keepAliveTimeout: IDLE_MS_MAX, maxHeaderSize: headerBytesMax },
    (request, response) => endingOnError(request.socket, () => listener(request, response)),
  );
  server.on("clientError", (error: Error, stream: Socket) => refuseUnreadable(error, stream, headerBytesMax));
  const closeSockets = serveSockets(server, sockets, admit, limits);
  server.emit("listening"); // Only then does it look for stalled requests.
  return {
    onConnection: (socket) => void server.emit("connection", socket),
    tls: { names: ["http/1.1"], asksForCertificate: true, silentMs: FIRST_BYTE_MS },
    connectionsMax: limits.connectionsMax,
    lastAnswersMs: LAST_ANSWERS_MS,
    close: () => {
      closeSockets();
      server.close(); // Also ends idle connections.
    },
  };
}
