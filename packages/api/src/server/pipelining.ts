/**
 * Limits HTTP pipelining, in which a client sends many requests on one connection without waiting for the responses.
 * Node starts all those requests at once, and keeps their responses in memory until the client reads them. Without a
 * limit, a single client could therefore use up the agent's memory.
 */
import type { IncomingMessage, ServerResponse } from "node:http";

type Listener = (request: IncomingMessage, response: ServerResponse) => Promise<void>;

/** Wraps a request listener, and closes any connection that has more than `max` unfinished responses. */
export function limitPipelining(listener: Listener, max: number): Listener {
  const unfinished = new WeakMap<object, { count: number }>();
  return async (request, response) => {
    // Only the first response of a connection has the socket. A response without one is queued behind another.
    if (response.socket !== null) return listener(request, response);
    const { socket } = request;
    const queued = unfinished.get(socket) ?? { count: 0 };
    unfinished.set(socket, queued);
    if (++queued.count >= max) return void socket.destroy();
    response.once("socket", () => queued.count--);
    return listener(request, response);
  };
}
