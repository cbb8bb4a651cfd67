/**
 * Serves a hono app over HTTP and, with a certificate, over HTTPS on the same port, with WebSockets and an optional handler that
 * answers hot requests before hono sees them.
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server } from "node:http";
import { createServer as createHttpsServer, type Server as HttpsServer, type ServerOptions } from "node:https";
import { createServer as createFront, type Server as Front, type Socket } from "node:net";
import { getRequestListener } from "@hono/node-server";
import type { Hono } from "hono";
import type { Guard } from "../access/guard.js";
import { apiRequestOf, quickRequestOf } from "../access/node-request.js";
import type { Level } from "../rights.js";
import { type DirectRoute, inFront } from "./direct-route.js";
import { refuseUnreadable } from "./refusal.js";
import { defaultServerLimits, type ServerLimits } from "./server-limits.js";
import { type SocketHandler, serveSockets } from "./sockets.js";

/** How long a client may take to send a request: an import can be many gigabytes. */
const REQUEST_MS_MAX = 3_600_000;
/** Longer than a load balancer keeps an idle connection (60 s), since it may send a request at the moment of the close. */
const IDLE_MS_MAX = 65_000;
/** TCP probes, which detect clients that vanished without closing a silent stream, such as a watch. */
const TCP_KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: 30_000 } as const;
const LIMITS = { requestTimeout: REQUEST_MS_MAX, keepAliveTimeout: IDLE_MS_MAX, ...TCP_KEEP_ALIVE } as const;

/** How long running requests and event streams may continue after the stop. */
const LAST_ANSWERS_MS = 500;
/** The first byte of a TLS connection. No HTTP request begins with it. */
const HANDSHAKE = 22;
/** How long a client may be silent after it has connected. */
const FIRST_BYTE_MS = 60_000;

export interface HttpServer {
  /** 0 for a Unix socket. */
  readonly port: number;
  /** Uses another certificate for new connections. */
  renew(certificate: Certificate): void;
  /**
   * Stops accepting connections, closes WebSockets, gives running requests half a second, and resolves when all connections are
   * closed.
   */
  close(): Promise<void>;
}

/** PEM texts. `ca` are the authorities whose client certificates are asked for. */
export type Certificate = Pick<ServerOptions, "cert" | "key" | "ca">;

/** Handlers for what hono does not serve, and what the server needs for HTTPS and access. */
export interface ExtraHandlers {
  /** Handlers of WebSockets, by path. All of them need the right `read`. */
  readonly sockets?: ReadonlyMap<string, SocketHandler>;
  /** Answers a request that needs the right `read`, or returns undefined to leave it to hono. */
  readonly direct?: DirectRoute;
  readonly certificate?: Certificate | undefined;
  readonly guard?: Guard | undefined;
  /** What callers without a credential may do here. */
  readonly anonymous?: Level | undefined;
  readonly limits?: Partial<ServerLimits>;
}

export type ListenAt = { readonly host: string; readonly port: number } | { readonly path: string };

/** Rejects with Node's error when the address cannot be used. */
export async function serveApi(app: Hono, at: ListenAt, extra: ExtraHandlers = {}): Promise<HttpServer> {
  const { sockets = new Map<string, SocketHandler>(), direct = () => undefined, certificate, guard, anonymous } = extra;
  // Not an async function: an answer that is ready at once is sent without another turn of the event loop.
  const answer: Parameters<typeof getRequestListener>[0] =
    anonymous === undefined ? app.fetch : (request, env) => app.fetch(request, { ...env, anonymous });
  const framework = getRequestListener(answer, { hostname: "host" in at ? at.host : "localhost" });
  const isReader = (request: IncomingMessage): boolean =>
    guard === undefined || guard.isReader(quickRequestOf(request, anonymous));
  const listener = inFront(direct, framework, isReader);
  const admit = async (request: IncomingMessage): Promise<void> => {
    await guard?.admit(apiRequestOf(request, anonymous), "read", `GET ${request.url ?? ""}`);
  };
  const limits = { ...defaultServerLimits, ...extra.limits };
  const { headerBytesMax } = limits;
  const options = { ...LIMITS, maxHeaderSize: headerBytesMax };
  const plain = createServer(options, listener);
  const secure =
    certificate &&
    createHttpsServer({ ...options, ...certificate, requestCert: true, rejectUnauthorized: false }, listener);
  const servers = secure === undefined ? [plain] : [plain, secure];
  for (const server of servers) {
    server.on("clientError", (error: Error, stream: Socket) => refuseUnreadable(error, stream, headerBytesMax));
  }
  const closeSockets = serveSockets(servers, sockets, admit, limits);
  const silent = new Set<Socket>();
  const front = secure === undefined ? plain : sharedPort(plain, secure, silent);
  front.listen("path" in at ? { path: at.path } : { host: at.host, port: at.port });
  await once(front, "listening");
  const address = front.address();
  return {
    port: address !== null && typeof address === "object" ? address.port : 0,
    renew: (renewed) => secure?.setSecureContext(renewed),
    close: async () => {
      closeSockets();
      const closed = closeAll(front, servers);
      for (const socket of silent) socket.destroy();
      await closed;
    },
  };
}

/**
 * Passes each connection on to the HTTP or the HTTPS server, by its first byte. So agents can go from one to the other without a
 * new address. `silent` has the connections without a byte so far.
 */
function sharedPort(plain: Server, secure: HttpsServer, silent: Set<Socket>): Front {
  const front = createFront({ ...TCP_KEEP_ALIVE, noDelay: true }, (socket) => {
    const drop = (): void => void socket.destroy();
    silent.add(socket);
    socket.on("error", drop).setTimeout(FIRST_BYTE_MS, drop);
    socket.once("close", () => silent.delete(socket));
    socket.once("data", (first: Buffer) => {
      silent.delete(socket);
      socket.pause();
      socket.setTimeout(0).removeListener("timeout", drop);
      socket.unshift(first);
      (first[0] === HANDSHAKE ? secure : plain).emit("connection", socket);
      process.nextTick(() => socket.resume());
    });
  });
  // Both servers look for stalled requests only once they are told that they listen.
  return front.once("listening", () => [plain, secure].forEach((server) => server.emit("listening")));
}

async function closeAll(front: Front, servers: readonly (Server | HttpsServer)[]): Promise<void> {
  await new Promise<void>((resolve) => {
    const late = setTimeout(() => {
      for (const server of servers) server.closeAllConnections();
    }, LAST_ANSWERS_MS);
    front.close(() => {
      clearTimeout(late);
      resolve();
    });
    for (const server of servers) {
      if (server !== front) server.close();
      server.closeIdleConnections();
    }
  });
}
