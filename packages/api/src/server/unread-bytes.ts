/**
 * Limits what the clients of one port leave unread. Each route holds at most one answer for a client, but the answers about a large app
 * have megabytes, and clients that stall at different moments hold different ones.
 */
import type { Socket } from "node:net";

const defaultUnreadLimits = {
  /** Beyond so many bytes, clients that have read nothing for `patienceMs` are closed, those that stalled first before the others. */
  bytesMax: 64 << 20,
  patienceMs: 5000,
  /** Beyond so many there is no patience. */
  hardBytesMax: 256 << 20,
  lookEveryMs: 500,
};

/** A connection with less holds no large answer, and closing it would gain nothing. */
const BYTES_MIN = 128 << 10;

interface Backlog {
  /** The bytes that had left when it was first seen. */
  readonly sent: number;
  readonly sinceMs: number;
}

export class UnreadBytes {
  readonly #limits: typeof defaultUnreadLimits;
  readonly #sockets = new Set<Socket>();
  /** The oldest first. */
  readonly #backlogs = new Map<Socket, Backlog>();
  /** Counted in looks, so that a pause of this process is no client's fault. */
  #lookedMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(limits = defaultUnreadLimits) {
    this.#limits = limits;
  }

  watch(socket: Socket): void {
    this.#sockets.add(socket);
    this.#timer ??= setInterval(() => this.#look(), this.#limits.lookEveryMs).unref();
    socket.once("close", () => {
      this.#sockets.delete(socket);
      this.#backlogs.delete(socket);
    });
  }

  #look(): void {
    const { bytesMax, patienceMs, hardBytesMax, lookEveryMs } = this.#limits;
    const nowMs = (this.#lookedMs += lookEveryMs);
    let bytes = 0;
    for (const socket of this.#sockets) {
      const sent = socket.writableLength < BYTES_MIN ? undefined : socket.bytesWritten - socket.writableLength;
      const isStalled = sent !== undefined && sent === this.#backlogs.get(socket)?.sent;
      if (isStalled) bytes += socket.writableLength;
      else this.#backlogs.delete(socket);
      if (!isStalled && sent !== undefined) this.#backlogs.set(socket, { sent, sinceMs: nowMs });
    }
    for (const [socket, { sinceMs }] of this.#backlogs) {
      if (bytes <= (nowMs - sinceMs >= patienceMs ? bytesMax : hardBytesMax)) break;
      bytes -= socket.writableLength;
      socket.destroy();
    }
    if (this.#sockets.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
