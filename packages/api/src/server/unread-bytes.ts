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
    this.#timer ??= setInterval(() => this.#check(), this.#limits.lookEveryMs).unref();
    socket.once("close", () => {
      this.#sockets.delete(socket);
      this.#backlogs.delete(socket);
    });
  }

  #check(): void {
    this.#clockMs += this.#limits.lookEveryMs;
    let stalledBytes = 0;
    for (const socket of this.#sockets) {
      const isStalled = this.#updateBacklog(socket);
      if (isStalled) stalledBytes += socket.writableLength;
    }
    this.#closeUntilWithinLimit(stalledBytes);
    if (this.#sockets.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Returns true if the client is stalled: it has a large backlog, and has read nothing since the last check. */
  #updateBacklog(socket: Socket): boolean {
    const unreadBytes = socket.writableLength;
    if (unreadBytes < BYTES_MIN) {
      this.#backlogs.delete(socket);
      return false;
    }
    const sent = socket.bytesWritten - unreadBytes;
    if (sent === this.#backlogs.get(socket)?.sent) return true;
    // The backlog is new, or the client has made progress, so it moves to the end of the map.
    this.#backlogs.delete(socket);
    this.#backlogs.set(socket, { sent, sinceMs: this.#clockMs });
    return false;
  }

  #closeUntilWithinLimit(stalledBytes: number): void {
    const { bytesMax, patienceMs, hardBytesMax } = this.#limits;
    let remainingBytes = stalledBytes;
    for (const [socket, { sinceMs }] of this.#backlogs) {
      const hasStalledLong = this.#clockMs - sinceMs >= patienceMs;
      const limit = hasStalledLong ? bytesMax : hardBytesMax;
      if (remainingBytes <= limit) return;
      remainingBytes -= socket.writableLength;
      socket.destroy();
    }
  }
}
