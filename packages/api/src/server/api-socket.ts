/**
 * The view of a client's WebSocket that a handler gets: text messages in both directions, and a way to wait for a slow
 * reader. If a handler's listener throws, only that connection is closed, and the process keeps running.
 */
import type { Socket } from "node:net";
import { type RawData, WebSocket } from "ws";
import { destroyOnError } from "./port.ts";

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

const POLL_EVERY_MS = 10;

/** `stream` is the connection that carries the WebSocket. */
export function wrapWebSocket(socket: WebSocket, stream: Socket): ApiSocket {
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
