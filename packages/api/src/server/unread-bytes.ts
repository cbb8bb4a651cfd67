/**
 * Limits the memory of responses that the clients of one port have stopped reading, by closing stalled connections.
 * Each route buffers at most one response per client, but that is not enough: a response about a large app has
 * megabytes, and clients that stall at different moments each keep a different version in memory.
 */
import type { Socket } from "node:net";

const defaultUnreadLimits = {
  /**
   * If stalled clients hold more than this in total, those that have read nothing for `patienceMs` are closed, longest
   * stalled first.
   */
  bytesMax: 64 << 20,
  patienceMs: 5000,
  /** Above this total, stalled clients are closed without waiting for `patienceMs`. */
  hardBytesMax: 256 << 20,
  lookEveryMs: 500,
};

/** A connection with fewer unread bytes is ignored, because closing it would free little memory. */
const BYTES_MIN = 128 << 10;

interface Backlog {
  /**
   * The bytes that the socket had sent at `sinceMs`. The client is stalled for as long as this number does not change.
   */
  readonly sent: number;
  readonly sinceMs: number;
}

export class UnreadBytes {
  readonly #limits: typeof defaultUnreadLimits;
  readonly #sockets = new Set<Socket>();
  /** The connections with many unread bytes, longest stalled first. */
  readonly #backlogs = new Map<Socket, Backlog>();
  /**
   * A clock that advances by one interval per check, so that a pause of this process does not count against clients.
   */
  #clockMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(limits = defaultUnreadLimits) {
    this.#limits = limits;
  }

  watch(socket: Socket): void {
    this.#sockets.add(socket);
    this.#timer ??= setInterval(() => this.#closeStalled(), this.#limits.lookEveryMs).unref();
    socket.once("close", () => {
      this.#sockets.delete(socket);
      this.#backlogs.delete(socket);
    });
  }

  #closeStalled(): void {
    const { bytesMax, patienceMs, hardBytesMax, lookEveryMs } = this.#limits;
    const nowMs = (this.#clockMs += lookEveryMs);
    let stalledBytes = 0;
    for (const socket of this.#sockets) {
      // `sent` is undefined for a small backlog, which is ignored. A client that has made progress since the last check
      // moves to the end of `#backlogs`.
      const sent = socket.writableLength < BYTES_MIN ? undefined : socket.bytesWritten - socket.writableLength;
      const isStalled = sent !== undefined && sent === this.#backlogs.get(socket)?.sent;
      if (isStalled) stalledBytes += socket.writableLength;
      else this.#backlogs.delete(socket);
      if (!isStalled && sent !== undefined) this.#backlogs.set(socket, { sent, sinceMs: nowMs });
    }
    for (const [socket, { sinceMs }] of this.#backlogs) {
      const limit = nowMs - sinceMs >= patienceMs ? bytesMax : hardBytesMax;
      if (stalledBytes <= limit) break;
      stalledBytes -= socket.writableLength;
      socket.destroy();
    }
    if (this.#sockets.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
