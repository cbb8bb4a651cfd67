/** Serves HTTP/1.1 and HTTP/2 on one port. Nothing is negotiated without TLS, so a connection's first bytes decide. */
import { createServer } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Session } from "node:http2";
import type { Socket } from "node:net";
import type { CorrosionAgent } from "../ports.js";
import { tellingIfBehind } from "./caught-up.js";
import { requestListener } from "./routes.js";
import type { TableUpdates } from "./table-updates.js";

/** The start of HTTP/2's preface, and of no method of HTTP/1.1. */
const PREFACE = "PRI";
/** Unsent answers of one HTTP/2 connection. Beyond that it takes no new requests. */
const SESSION_MEGABYTES_MAX = 128;

export interface HttpConnections {
  readonly onConnection: (socket: Socket) => void;
  /** The caller ends the sockets. */
  readonly close: () => void;
}

export function httpConnections(agent: CorrosionAgent, updates: TableUpdates): HttpConnections {
  const { silentMs, streamsMax } = agent.limits;
  const listener = tellingIfBehind(agent, requestListener(agent, updates));
  const first = createServer({ requestTimeout: silentMs, keepAliveTimeout: silentMs }, listener);
  const settings = { maxConcurrentStreams: streamsMax };
  const second = createHttp2Server({ settings, maxSessionMemory: SESSION_MEGABYTES_MAX }, listener);
  second.on("session", (session: ServerHttp2Session) => session.setTimeout(silentMs, () => session.close()));
  first.emit("listening"); // Only then does it look for stalled requests.
  const onConnection = (socket: Socket): void => {
    const late = setTimeout(() => socket.destroy(), silentMs);
    const look = (): void => {
      const start = socket.read(PREFACE.length) as Buffer | null;
      if (start === null) return;
      clearTimeout(late);
      if (start.length < PREFACE.length) return void socket.destroy();
      socket.removeListener("readable", look).unshift(start);
      (start.toString() === PREFACE ? second : first).emit("connection", socket);
    };
    socket.on("readable", look).once("close", () => clearTimeout(late));
  };
  return { onConnection, close: () => void first.close() };
}
