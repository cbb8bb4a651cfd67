/**
 * Serves one TCP connection of the DNS server, on which each message is preceded by a two-byte length. `onMessage`
 * answers the messages, and may keep a query waiting for its data. The connection is closed when it is idle or the
 * client has closed its side, but not while one of its queries is waiting.
 */
import type { Socket } from "node:net";
import { unmapped } from "@patina/system";
import type { Arrival } from "./responder.ts";
import { MESSAGE_BYTES_MAX } from "./wire.ts";

const LENGTH_BYTES = 2;
const IDLE_MS = 5000;
/** If a client leaves more response bytes than this unread, its connection is paused until it drains or times out. */
const UNREAD_BYTES_MAX = 1 << 16;

/** The sender of a query, over UDP or TCP. */
export interface Caller extends Arrival {
  send(reply: Buffer): void;
  /** For TCP only: tracks how many of the connection's queries are waiting for their data. */
  countWaiting?(change: 1 | -1): void;
}

export function serveConnection(socket: Socket, onMessage: (message: Buffer, caller: Caller) => void): void {
  const caller = callerAt(socket);
  let unparsed: Buffer = Buffer.alloc(0);
  socket.on("drain", () => socket.resume());
  socket.on("data", (bytes: Buffer) => {
    unparsed = Buffer.concat([unparsed, bytes]);
    while (unparsed.length >= LENGTH_BYTES) {
      const messageEnd = LENGTH_BYTES + unparsed.readUInt16BE();
      if (unparsed.length < messageEnd) break;
      const message = unparsed.subarray(LENGTH_BYTES, messageEnd);
      unparsed = unparsed.subarray(messageEnd);
      onMessage(message, caller);
    }
    if (unparsed.length > MESSAGE_BYTES_MAX) socket.destroy();
  });
}

function callerAt(socket: Socket): Caller {
  const { remoteAddress = "", localAddress } = socket;
  let waiting = 0;
  const endIfDone = (): void => {
    if (waiting === 0 && socket.readableEnded) socket.end();
  };
  socket.allowHalfOpen = true;
  socket.on("end", endIfDone);
  socket.setTimeout(IDLE_MS).on("timeout", () => (waiting === 0 ? socket.destroy() : socket.setTimeout(IDLE_MS)));
  return {
    countWaiting(change) {
      waiting += change;
      endIfDone();
    },
    transport: "stream",
    client: unmapped(remoteAddress),
    self: localAddress === undefined ? undefined : unmapped(localAddress),
    send(reply) {
      if (socket.destroyed) return;
      const head = Buffer.alloc(LENGTH_BYTES);
      head.writeUInt16BE(reply.length);
      socket.write(Buffer.concat([head, reply]));
      if (socket.writableLength > UNREAD_BYTES_MAX) socket.pause();
    },
  };
}
