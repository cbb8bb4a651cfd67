/**
 * Ignores a client's offer to upgrade to any protocol but WebSocket, as a server may (RFC 9110, 7.8). Java's client and
 * `curl --http2` offer `h2c` with every plain request, and Node would treat each of those as an upgrade.
 *
 * Node's parser still sees the offer, and reports no errors until it has read the next request's headers. Malformed
 * input therefore runs into a timeout. That does not affect a correct client, except that its next headers may be too
 * large.
 */
import { IncomingMessage, type Server } from "node:http";
import type { Socket } from "node:net";
import { refuseLargeHeaders } from "./refusal.ts";

/** Unlike the server's option `shouldUpgradeCallback`, this class also records that the request had an offer. */
export class ServerRequest extends IncomingMessage {
  /** The parser's own verdict. An initialised field would not exist yet when Node's constructor sets it. */
  declare hasOffer: boolean | null;

  get upgrade(): boolean {
    if (this.hasOffer !== true) return false;
    // Node also marks CONNECT in this way, and then closes the connection.
    return this.method === "CONNECT" || this.headers.upgrade?.toLowerCase() === "websocket";
  }

  set upgrade(hasOffer: boolean | null) {
    this.hasOffer = hasOffer;
  }
}

/** Enforces the limit on the headers that follow an offer, by counting the bytes until the next request. */
export function limitHeadersAfterOffers(server: Server<typeof ServerRequest>, bytesMax: number): void {
  const counters = new WeakMap<Socket, { stop(): void }>();
  const stopCounting = ({ socket }: ServerRequest): void => counters.get(socket)?.stop();
  // Without another listener for upgrades, Node serves a request for a WebSocket like any other.
  if (server.listenerCount("upgrade") > 0) server.on("upgrade", stopCounting);
  server.on("request", (request) => {
    stopCounting(request);
    if (request.hasOffer !== true) return;
    const { socket } = request;
    let [bytes, hasBodyEnded, isStopped] = [0, false, false];
    // The parser gets each chunk first, so the chunk may have completed the next request, and stopped this count.
    const count = ({ length }: Buffer): void => {
      if (hasBodyEnded) bytes += length;
      hasBodyEnded = request.complete;
      if (bytes > bytesMax && !isStopped) refuseLargeHeaders(socket, bytesMax);
    };
    const stop = (): void => {
      isStopped = true;
      socket.off("data", count);
    };
    counters.set(socket, { stop });
    socket.on("data", count);
    // A request counts as complete only once the parser has finished the present chunk.
    setImmediate(() => (hasBodyEnded = request.complete));
  });
}
