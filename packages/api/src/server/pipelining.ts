/** Node starts every pipelined request at once, and keeps all answers in memory until the client reads them. */
import type { IncomingMessage, ServerResponse } from "node:http";

type Listener = (request: IncomingMessage, response: ServerResponse) => Promise<void>;

/** Closes a connection that has more than `max` unfinished answers. */
export function limitPipelining(listener: Listener, max: number): Listener {
  const unfinished = new WeakMap<object, { count: number }>();
  return async (request, response) => {
    // Only the first answer of a connection has the socket.
    if (response.socket !== null) return listener(request, response);
    const { socket } = request;
    const queued = unfinished.get(socket) ?? { count: 0 };
    unfinished.set(socket, queued);
    if (++queued.count >= max) return void socket.destroy();
    response.once("socket", () => queued.count--);
    return listener(request, response);
  };
}
