/**
 * Streams over the virtual network. They deliver in order, take time to open, may be read slowly, and can break. Frames on
 * their way are lost then, and each end notices the break in its own time.
 */
import type { NodeInput } from "@patina/replication";
import type { VirtualNetwork } from "./virtual-network.ts";

/** One end of a stream, as the process that uses it names it. */
export interface StreamEnd {
  readonly node: number;
  readonly life: number;
  readonly stream: string;
}

interface Connection {
  readonly dialer: StreamEnd;
  readonly acceptor: StreamEnd;
  /** When the next frame may arrive at each end. This keeps the order. */
  readonly clearMs: { dialer: number; acceptor: number };
  readonly unread: { dialer: number; acceptor: number };
}

/** Gives an input to the end's process at this time, unless `isStill` returns false by then. */
export type DeliverToEnd = (end: StreamEnd, atMs: number, input: NodeInput, isStillOpen?: () => boolean) => void;

/** How long a refused dial takes. */
const UNREACHABLE_AFTER_MS = 20;
/** How long it takes to notice a break by a reset. Missing keep-alives take longer. */
const NOTICED_AFTER_MS = 1;

export class Streams {
  readonly #network: VirtualNetwork;
  readonly #deliver: DeliverToEnd;
  readonly #connections = new Map<string, Connection>();
  readonly #bytesPerMs = new Map<number, number>();
  #accepted = 0;

  constructor(network: VirtualNetwork, deliver: DeliverToEnd) {
    this.#network = network;
    this.#deliver = deliver;
  }

  /** Limits how fast a node reads; 0 removes the limit. */
  readSlowly(node: number, bytesPerMs: number): void {
    if (bytesPerMs === 0) this.#bytesPerMs.delete(node);
    else this.#bytesPerMs.set(node, bytesPerMs);
  }

  /** `to` is undefined if no process listens there. */
  open(dialer: StreamEnd, to: { readonly node: number; readonly life: number } | undefined, nowMs: number): void {
    const { stream } = dialer;
    if (to === undefined || !this.#network.areJoined(dialer.node, to.node)) {
      return this.#deliver(dialer, nowMs + UNREACHABLE_AFTER_MS, {
        kind: "stream-closed",
        stream,
        reason: "unreachable",
        isRefused: to === undefined,
      });
    }
    const acceptor = { ...to, stream: `in-${++this.#accepted}` };
    const atMs = this.#network.arrival(to.node, dialer.node, this.#network.arrival(dialer.node, to.node, nowMs));
    const connection = {
      dialer,
      acceptor,
      clearMs: { dialer: atMs, acceptor: atMs },
      unread: { dialer: 0, acceptor: 0 },
    };
    for (const end of [dialer, acceptor]) this.#connections.set(keyOf(end), connection);
    const isStillOpen = (): boolean => this.#isOpen(connection);
    this.#deliver(acceptor, atMs, { kind: "stream-opened", stream: acceptor.stream, direction: "in" }, isStillOpen);
    this.#deliver(dialer, atMs, { kind: "stream-opened", stream, direction: "out" }, isStillOpen);
  }

  /** Sends a frame. With `isLost`, it never arrives, but the sender does not notice. Does nothing if the stream is closed. */
  send(from: StreamEnd, bytes: Uint8Array, nowMs: number, isLost = false): void {
    const connection = this.#connections.get(keyOf(from));
    if (connection === undefined) return;
    const side = connection.dialer === from || keyOf(connection.dialer) === keyOf(from) ? "acceptor" : "dialer";
    const to = connection[side];
    const readMs = bytes.length / (this.#bytesPerMs.get(to.node) ?? Infinity);
    const atMs = Math.max(this.#network.arrival(from.node, to.node, nowMs), connection.clearMs[side]) + readMs;
    connection.clearMs[side] = atMs;
    connection.unread[side] += bytes.length;
    const isStillOpen = (): boolean => this.#isOpen(connection);
    if (!isLost) this.#deliver(to, atMs, { kind: "stream-frame", stream: to.stream, bytes }, isStillOpen);
    const isFlushed = (): boolean => {
      connection.unread[side] -= bytes.length;
      return isStillOpen();
    };
    this.#deliver(from, atMs, { kind: "stream-flushed", stream: from.stream, bytes: bytes.length }, isFlushed);
  }

  /** Closes one end. The other end notices it later. */
  close(end: StreamEnd, reason: string, nowMs: number): void {
    const connection = this.#connections.get(keyOf(end));
    this.#deliver(end, nowMs + NOTICED_AFTER_MS, { kind: "stream-closed", stream: end.stream, reason });
    if (connection !== undefined) this.#break(connection, nowMs, "closed", end);
  }

  /** Breaks every stream of a node, with all frames on their way. */
  reset(node: number, nowMs: number, noticedAfterMs = NOTICED_AFTER_MS): void {
    for (const connection of this.#all()) {
      if (connection.dialer.node === node || connection.acceptor.node === node) {
        this.#break(connection, nowMs + noticedAfterMs - NOTICED_AFTER_MS, "reset");
      }
    }
  }

  /** Breaks every stream whose path is cut. */
  breakParted(nowMs: number): void {
    for (const connection of this.#all()) {
      const { dialer, acceptor } = connection;
      if (!this.#network.areJoined(dialer.node, acceptor.node)) this.#break(connection, nowMs, "parted");
    }
  }

  /** The ends of open streams at a node. */
  endsAt(node: number): StreamEnd[] {
    return this.#all().flatMap(({ dialer, acceptor }) => [dialer, acceptor].filter((end) => end.node === node));
  }

  /** The most bytes sent but not yet read on one stream. */
  get unreadBytesMax(): number {
    let most = 0;
    for (const { unread } of this.#connections.values()) most = Math.max(most, unread.dialer, unread.acceptor);
    return most;
  }

  #break(connection: Connection, nowMs: number, reason: string, but?: StreamEnd): void {
    for (const end of [connection.dialer, connection.acceptor]) {
      this.#connections.delete(keyOf(end));
      if (but !== undefined && keyOf(end) === keyOf(but)) continue;
      this.#deliver(end, nowMs + NOTICED_AFTER_MS, { kind: "stream-closed", stream: end.stream, reason });
    }
  }

  #isOpen(connection: Connection): boolean {
    return this.#connections.get(keyOf(connection.dialer)) === connection;
  }

  #all(): Connection[] {
    return [...new Set(this.#connections.values())];
  }
}

function keyOf({ node, life, stream }: StreamEnd): string {
  return `${node}.${life}/${stream}`;
}
