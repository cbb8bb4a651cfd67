/**
 * Accepts the connections of the Corrosion-compatible API, which serves HTTP/1.1 and HTTP/2 on the same port. Without
 * TLS there is no protocol negotiation, so this file peeks at each connection's first bytes, and hands the socket to
 * the matching server.
 */
import { createServer } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Session } from "node:http2";
import type { Socket } from "node:net";
import { closeAfterDroppedRequests, type Protocol, type RequestGate, type RequestProtocol } from "@patina/api";
import type { CorrosionAgent } from "../ports.ts";
import { withCaughtUpCheck } from "./caught-up.ts";
import type { Request, Response } from "./exchange.ts";
import { kindOf, refuse, requestListener } from "./routes.ts";
import type { TableUpdates } from "./table-updates.ts";

/** HTTP/2's connection preface starts with these bytes, and no HTTP/1.1 method does. */
const PREFACE = "PRI";
/** The memory that one HTTP/2 connection may use for unsent responses before its new requests are rejected. */
const SESSION_MEGABYTES_MAX = 128;

/**
 * How long running requests get to finish at shutdown. The listener then cuts off each stream without a final line,
 * because Corrosion's Rust client resumes a stream only after a broken connection.
 */
export const LAST_ANSWERS_MS = 200;

export function httpConnections(agent: CorrosionAgent, updates: TableUpdates): RequestProtocol {
  return {
    handler: { onRequest: withCaughtUpCheck(agent, requestListener(agent, updates)), kindOf },
    createServer: (gate) => httpServers(gate, agent.limits),
    refuse,
  };
}

function httpServers(gate: RequestGate, { silentMs, streamsMax, connectionsMax }: CorrosionAgent["limits"]): Protocol {
  const listener = (request: Request, response: Response): void => gate.onRequest(request, response);
  const http1Server = createServer({ requestTimeout: silentMs, keepAliveTimeout: silentMs }, listener);
  closeAfterDroppedRequests(http1Server);
  const settings = { maxConcurrentStreams: streamsMax };
  const http2Server = createHttp2Server({ settings, maxSessionMemory: SESSION_MEGABYTES_MAX }, listener);
  http2Server.on("session", (session: ServerHttp2Session) => session.setTimeout(silentMs, () => session.close()));
  http1Server.emit("listening"); // Node.js starts checking for stalled requests only after this event.
  const onConnection = (socket: Socket): void => {
    const timeout = setTimeout(() => socket.destroy(), silentMs);
    const detectProtocol = (): void => {
      const start = socket.read(PREFACE.length) as Buffer | null;
      if (start === null) return;
      clearTimeout(timeout);
      // A short read means that the client has already closed the connection.
      if (start.length < PREFACE.length) return void socket.destroy();
      // Put the bytes back, so that the chosen server sees the whole request.
      socket.removeListener("readable", detectProtocol).unshift(start);
      (start.toString() === PREFACE ? http2Server : http1Server).emit("connection", socket);
    };
    socket.on("readable", detectProtocol).once("close", () => clearTimeout(timeout));
  };
  return {
    onConnection,
    tls: { names: ["h2", "http/1.1"], silentMs },
    connectionsMax,
    lastAnswersMs: LAST_ANSWERS_MS,
    close: () => void http1Server.close(),
  };
}
