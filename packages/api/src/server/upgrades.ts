/**
 * Takes over the HTTP connections whose client requests a WebSocket, and works around two behaviours of Node. Node
 * reports an upgrade immediately, even while responses to earlier, pipelined requests are still being sent on that
 * connection. It also stops tracking the connection, and would not close it at shutdown.
 */
import { once } from "node:events";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";

type OnUpgrade = (request: IncomingMessage, stream: Socket, head: Buffer) => void;

/**
 * Calls `onUpgrade` once a connection's earlier responses have been sent. If they take longer than `waitMs`, or
 * `onUpgrade` fails, only that connection is closed. The returned function closes all connections that were taken over.
 */
export function takeUpgrades(server: Server, waitMs: number, onUpgrade: OnUpgrade): () => void {
  const lastAnswers = new WeakMap<Socket, ServerResponse>();
  const taken = new Set<Socket>();
  const upgradeAfterEarlierResponses = async (...[request, stream, head]: Parameters<OnUpgrade>): Promise<void> => {
    const earlier = lastAnswers.get(stream);
    if (earlier?.destroyed === false) await once(earlier, "close", { signal: AbortSignal.timeout(waitMs) });
    if (stream.writable) onUpgrade(request, stream, head);
    else stream.destroy();
  };
  server.on("request", ({ socket }, response) => lastAnswers.set(socket, response));
  server.on("upgrade", (request, stream: Socket, head) => {
    taken.add(stream);
    stream.once("close", () => taken.delete(stream));
    stream.on("error", () => stream.destroy()); // The client may be gone before it reads the answer.
    upgradeAfterEarlierResponses(request, stream, head).catch(() => stream.destroy());
  });
  return () => {
    for (const stream of taken) stream.destroy();
  };
}
