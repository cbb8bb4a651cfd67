/**
 * Serves WebSockets on the API's port, for clients that watch apps and for agents that subscribe to each other. Each
 * path has one handler, and its own limits on the number of sockets and on the size of incoming messages. The caller's
 * permission is checked before the connection is upgraded.
 */
import { type IncomingMessage, type Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { AppError } from "@patina/base";
import { type RawData, WebSocket, WebSocketServer } from "ws";
import { ConnectionSlots } from "../access/connection-slots.js";
import type { Lease } from "../access/lease.js";
import type { Caller, Need } from "../rights.js";
import { destroyOnError } from "./port.js";
import { refuse } from "./refusal.js";
import type { ServerLimits } from "./server-limits.js";
import { takeUpgrades } from "./upgrades.js";

/** One client's socket. */
export interface ApiSocket {
  /** Bytes sent but not yet read by the client. */
  readonly waitingBytes: number;
  send(text: string): void;
  /** Closes at once, and drops unread messages. */
  end(): void;
  /** Resolves when at most this many bytes are unread, or the socket is closed. */
  drained(bytesMax: number): Promise<void>;
  onMessage(listener: (text: string) => void): void;
  onClose(listener: () => void): void;
}

/**
 * Handles a newly opened socket. `caller` is undefined if the API has no access guard, and `share` is the key under
 * which the caller's use of shared limits is counted. A socket needs the `read` permission, unless `need` says
 * otherwise.
 */
export type SocketHandler = ((socket: ApiSocket, caller: Caller | undefined, share: string) => void) & {
  readonly messageBytesMax?: number;
  readonly need?: Need;
};

/** Rejects with the reason if the caller may not open the socket. */
export type AdmitSocket = (request: IncomingMessage, path: string, need: Need) => Promise<Lease | undefined>;

/** The default limit on an incoming message. It is small, because a request names an app and little more. */
const MESSAGE_BYTES_MAX = 4096;
const POLL_EVERY_MS = 10;

/** The returned function closes every socket. */
export function serveSockets(
  server: Server,
  handlers: ReadonlyMap<string, SocketHandler>,
  admit: AdmitSocket,
  { socketsMax, upgradeWaitMs }: ServerLimits,
): () => void {
  // Without a listener Node ignores upgrade offers, and answers such requests normally.
  if (handlers.size === 0) return () => undefined;
  // Each path has its own limit, so that the connections of workers cannot crowd out clients' watches.
  const servers = new Map(
    [...handlers].map(([path, { messageBytesMax: maxPayload = MESSAGE_BYTES_MAX }]) => [
      path,
      { sockets: new WebSocketServer({ noServer: true, maxPayload }), places: new ConnectionSlots<Socket>(socketsMax) },
    ]),
  );
  const closeWaiting = takeUpgrades(server, upgradeWaitMs, async (request, stream, head) => {
    const [path = "/"] = (request.url ?? "/").split("?");
    const handler = handlers.get(path);
    const pathServer = servers.get(path);
    if (handler === undefined || pathServer === undefined || !isWebSocketUpgrade(request))
      return answerWithoutUpgrade(server, request, stream);
    try {
      const lease = await admit(request, path, handler.need ?? { right: "read" });
      if (!takeSlot(pathServer.places, stream, lease?.share ?? "")) throw tooMany(socketsMax);
      pathServer.sockets.handleUpgrade(request, stream, head, (socket) =>
        destroyOnError(stream, () => handler(apiSocketOf(socket, stream), lease?.caller, lease?.share ?? "")),
      );
    } catch (thrown) {
      await refuse(thrown, stream);
    }
  });
  return () => {
    closeWaiting();
    for (const { sockets } of servers.values()) {
      for (const socket of sockets.clients) socket.terminate();
      sockets.close();
    }
  };
}

/**
 * Claims a slot for a new socket, if necessary by closing one of the caller with the most. Returns false if all slots
 * are taken and this caller already has its fair share.
 */
function takeSlot(places: ConnectionSlots<Socket>, stream: Socket, share: string): boolean {
  if (stream.destroyed) return false;
  stream.once("close", () => places.close(stream));
  // `open` and `admit` each return the connection that must make room, if there is one. `admit` returns the new
  // connection itself if it gets no slot.
  places.open(stream)?.destroy();
  const loser = places.admit(stream, share);
  if (loser !== stream) loser?.destroy();
  return loser !== stream;
}

function tooMany(socketsMax: number): AppError {
  return new AppError("too-many", `${socketsMax} WebSockets are open at this agent`, {
    hint: "Watch several apps on one socket, or ask another agent.",
  });
}

function isWebSocketUpgrade({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === "websocket";
}

/**
 * Serves a request normally and ignores the upgrade that it offers, as a server may (RFC 9110, 7.8). Some clients offer
 * `h2c` with every request. Node reads no body after such an offer, so a request with a body is rejected.
 */
function answerWithoutUpgrade(server: Server, request: IncomingMessage, stream: Socket): void {
  const hasBody =
    request.headers["transfer-encoding"] !== undefined || Number(request.headers["content-length"] ?? 0) > 0;
  // A WebSocket upgrade gets here only if its path has no handler, hence the 404.
  if (hasBody || isWebSocketUpgrade(request)) {
    const status = hasBody ? "400 Bad Request" : "404 Not Found";
    stream.end(`HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`, () => stream.destroy());
    return;
  }
  const response = new ServerResponse(request);
  response.shouldKeepAlive = false;
  response.assignSocket(stream);
  response.once("finish", () => stream.end(() => stream.destroy()));
  server.emit("request", request, response);
}

function apiSocketOf(socket: WebSocket, stream: Socket): ApiSocket {
  socket.on("error", () => socket.terminate()); // A message was invalid or too large. `close` follows.
  return {
    get waitingBytes() {
      return socket.bufferedAmount;
    },
    end: () => socket.terminate(),
    send: (text) => {
      if (socket.readyState === WebSocket.OPEN) socket.send(text);
    },
    drained: async (bytesMax) => {
      while (socket.readyState === WebSocket.OPEN && socket.bufferedAmount > bytesMax) {
        await new Promise((resolve) => setTimeout(resolve, POLL_EVERY_MS));
      }
    },
    onMessage: (listener) => {
      socket.on("message", (data: RawData) => destroyOnError(stream, () => listener(textOf(data))));
    },
    onClose: (listener) => {
      socket.on("close", () => destroyOnError(stream, listener));
    },
  };
}

function textOf(data: RawData): string {
  if (Array.isArray(data)) return Buffer.concat(data).toString();
  return data instanceof ArrayBuffer ? Buffer.from(data).toString() : data.toString();
}
