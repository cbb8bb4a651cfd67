/**
 * Takes over the HTTP connections whose client requests a WebSocket, and works around three behaviours of Node. Node
 * treats the offer of any protocol as an upgrade. It reports an upgrade immediately, even while responses to earlier,
 * pipelined requests are still being sent on that connection. It also stops tracking the connection, and would not
 * close it at shutdown.
 */
import { once } from "node:events";
import { IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";

type OnUpgrade = (request: IncomingMessage, stream: Socket, head: Buffer) => Promise<void>;

/**
 * The class of a server's requests. It hides the offer of any protocol but WebSocket from Node, which then serves the
 * request like any other (RFC 9110, 7.8). Java's client and `curl --http2` offer `h2c` with every plain request.
 *
 * The server's option `shouldUpgradeCallback` does the same, but Node.js 20 lacks it. Either way, Node's parser drops
 * requests that are pipelined behind an offer, and lets the next request time out if it is unreadable.
 */
export class ServerRequest extends IncomingMessage {
  // An initialised field would not exist yet when Node's constructor sets `upgrade`.
  declare private leavesHttp: boolean | null;

  get upgrade(): boolean {
    // Node also marks CONNECT in this way, and then closes the connection.
    return (
      this.leavesHttp === true && (this.method === "CONNECT" || this.headers.upgrade?.toLowerCase() === "websocket")
    );
  }

  set upgrade(leavesHttp: boolean | null) {
    this.leavesHttp = leavesHttp;
  }
}

/**
 * Calls `onUpgrade` once a connection's earlier responses have been sent. If they take longer than `waitMs`, or
 * `onUpgrade` fails, only that connection is closed. The returned function closes all connections that were taken over.
 */
export function takeUpgrades(server: Server, waitMs: number, onUpgrade: OnUpgrade): () => void {
  const lastAnswers = new WeakMap<Socket, ServerResponse>();
  const taken = new Set<Socket>();
  const upgradeAfterEarlierResponses: OnUpgrade = async (request, stream, head) => {
    const earlier = lastAnswers.get(stream);
    if (earlier?.destroyed === false) await once(earlier, "close", { signal: AbortSignal.timeout(waitMs) });
    if (stream.writable) await onUpgrade(request, stream, head);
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
