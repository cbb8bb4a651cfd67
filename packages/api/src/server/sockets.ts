/**
 * Serves WebSockets on the API's port, for clients that watch apps and for agents that subscribe to each other. Each
 * path has one handler, and its own limits on the number of sockets and on the size of incoming messages. The caller's
 * permission is checked before the connection is upgraded.
 */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { AppError } from "@patina/base";
import { WebSocketServer } from "ws";
import { ConnectionSlots } from "../access/connection-slots.ts";
import type { AdmittedRequest } from "../access/lease.ts";
import type { Caller, Need } from "../rights.ts";
import { destroyOnError } from "./port.ts";
import { refuse } from "./refusal.ts";
import type { RequestHandler } from "./request-gate.ts";
import type { ServerLimits } from "./server-limits.ts";
import { type ApiSocket, wrapWebSocket } from "./api-socket.ts";

/**
 * Handles a newly opened socket. `caller` is undefined if the API has no access guard, and `share` is the key under
 * which the caller's use of shared limits is counted. A socket needs the `read` permission, unless `need` says
 * otherwise.
 */
export type SocketHandler = ((socket: ApiSocket, caller: Caller | undefined, share: string) => void) & {
  readonly messageBytesMax?: number;
  /** Replaces the server's `socketsMax` for this path. */
  readonly socketsMax?: number;
  readonly need?: Need;
};

/** Rejects with the reason if the caller may not open the socket. */
export type AdmitSocket = (request: IncomingMessage, path: string, need: Need) => Promise<AdmittedRequest | undefined>;

/** The default limit on an incoming message. It is small, because a request names an app and little more. */
const MESSAGE_BYTES_MAX = 4096;
/** Without an access guard, all callers count as one. */
const UNGUARDED_SHARE = "";

/** The open WebSockets of one path. Each takes one of the path's _slots_, which are shared fairly among callers. */
interface SocketEndpoint {
  readonly webSockets: WebSocketServer;
  readonly slots: ConnectionSlots<Socket>;
  readonly socketsMax: number;
}

export function serveSockets(
  handlers: ReadonlyMap<string, SocketHandler>,
  admit: AdmitSocket,
  limits: ServerLimits,
): Required<Pick<RequestHandler, "onUpgrade" | "close">> {
  // Each path has its own limit, so that the connections of workers cannot crowd out clients' watches.
  const endpoints = new Map<string, SocketEndpoint>();
  for (const [path, { messageBytesMax = MESSAGE_BYTES_MAX, socketsMax = limits.socketsMax }] of handlers) {
    const webSockets = new WebSocketServer({ noServer: true, maxPayload: messageBytesMax });
    endpoints.set(path, { webSockets, slots: new ConnectionSlots<Socket>(socketsMax), socketsMax });
  }

  const upgrade = async (request: IncomingMessage, stream: Socket, head: Buffer): Promise<void> => {
    const [path = "/"] = (request.url ?? "/").split("?");
    const handler = handlers.get(path);
    const endpoint = endpoints.get(path);
    if (handler === undefined || endpoint === undefined) return refuse(noSocketAt(path), stream, { status: 404 });
    try {
      const lease = await admit(request, path, handler.need ?? { right: "read" });
      const share = lease?.share ?? UNGUARDED_SHARE;
      if (!takeSlot(endpoint.slots, stream, share)) throw tooMany(endpoint.socketsMax);
      endpoint.webSockets.handleUpgrade(request, stream, head, (socket) =>
        destroyOnError(stream, () => handler(wrapWebSocket(socket, stream), lease?.caller, share)),
      );
    } catch (thrown) {
      await refuse(thrown, stream);
    }
  };
  const streams = new Set<Socket>();

  return {
    onUpgrade: (request, stream, head) => {
      streams.add(stream.once("close", () => streams.delete(stream)));
      upgrade(request, stream, head).catch(() => stream.destroy());
    },
    close: () => {
      for (const stream of streams) stream.destroy();
      for (const { webSockets } of endpoints.values()) {
        for (const socket of webSockets.clients) socket.terminate();
        webSockets.close();
      }
    },
  };
}

/**
 * Claims a slot for a new socket, if necessary by closing one of the caller with the most. Returns false if all slots
 * are taken and this caller already has its fair share.
 */
function takeSlot(slots: ConnectionSlots<Socket>, stream: Socket, share: string): boolean {
  if (stream.destroyed) return false;
  stream.once("close", () => slots.close(stream));
  // `open` and `admit` each return the connection that must make room, if there is one. `admit` returns the new
  // connection itself if it gets no slot.
  slots.open(stream)?.destroy();
  const streamToClose = slots.admit(stream, share);
  if (streamToClose === stream) return false;
  streamToClose?.destroy();
  return true;
}

function tooMany(socketsMax: number): AppError {
  return new AppError("too-many", `${socketsMax} WebSockets are open at this agent`, {
    hint: "Watch several apps on one socket, or ask another agent.",
  });
}

function noSocketAt(path: string): AppError {
  return new AppError("bad-request", `no such WebSocket: ${path}`, {
    hint: "GET /v1/openapi.json describes every route.",
  });
}
