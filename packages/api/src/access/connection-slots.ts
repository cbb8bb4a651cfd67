/**
 * Shares a listener's limited number of connections fairly among its callers. A new connection counts as _waiting_
 * until one of its requests is admitted, and only then gets a _slot_ in its caller's name. Connections that never send
 * a valid request therefore displace only each other. One caller can use all slots, but only while no other caller
 * needs any.
 */
import type { Socket } from "node:net";
import { FairShares } from "@patina/base";

/** The number of connections that may still wait when all slots are taken. */
const WAITING_MIN = 32;

/** Assigns the slots, without doing any I/O. `open` and `admit` return the connection that must be closed, if any. */
export class ConnectionSlots<Connection> {
  readonly #max: number;
  /** The connections without a slot, oldest first. */
  readonly #waiting = new Set<Connection>();
  readonly #admitted = new FairShares<Connection>();

  constructor(max: number) {
    this.#max = max;
  }

  /** Adds a waiting connection. As many may wait as there are free slots, and at least `WAITING_MIN`. */
  open(connection: Connection): Connection | undefined {
    this.#waiting.add(connection);
    if (this.#waiting.size <= Math.max(WAITING_MIN, this.#max - this.#admitted.size)) return undefined;
    const [oldest] = this.#waiting;
    return this.#evict(oldest);
  }

  /**
   * Gives a connection a slot for the caller that `share` names. If all slots are taken, the caller with the most slots
   * loses one. If that would be this same caller, the connection keeps waiting, and is itself returned.
   */
  admit(connection: Connection, share: string): Connection | undefined {
    if (!this.#waiting.has(connection)) return undefined;
    const isFull = this.#admitted.size >= this.#max;
    const loser = isFull ? this.#admitted.itemToEvictFor(share) : undefined;
    if (isFull && loser === undefined) return connection;
    this.#waiting.delete(connection);
    this.#admitted.hold(connection, share);
    return this.#evict(loser);
  }

  close(connection: Connection): void {
    this.#waiting.delete(connection);
    this.#admitted.delete(connection);
  }

  #evict(connection: Connection | undefined): Connection | undefined {
    if (connection !== undefined) this.close(connection);
    return connection;
  }
}

/**
 * The waiting connections of all listeners. They are keyed by their addresses, because TLS and HTTP/2 wrap the socket,
 * so a request does not see the object that was accepted.
 */
const waiting = new Map<string | Socket, { readonly places: ConnectionSlots<Socket>; readonly socket: Socket }>();
/** The sockets that already have a slot, in the wrapped form that requests see. */
const admitted = new WeakSet<Socket>();

/** A socket without a remote address, such as a Unix socket, is its own key. */
function keyOf(socket: Socket): string | Socket {
  const { localAddress, localPort, remoteAddress, remotePort } = socket;
  return remoteAddress === undefined ? socket : `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;
}

/** Registers a newly accepted socket as waiting. If too many are waiting, the oldest is closed. */
export function noteConnection(places: ConnectionSlots<Socket>, socket: Socket): void {
  const key = keyOf(socket);
  waiting.set(key, { places, socket });
  socket.once("close", () => {
    places.close(socket);
    if (waiting.get(key)?.socket === socket) waiting.delete(key);
  });
  places.open(socket)?.destroy();
}

/** Claims a slot for the connection of an admitted request. Returns false if the listener has no slot for it. */
export function noteCaller(wrapped: Socket, share: string): boolean {
  if (admitted.has(wrapped)) return true;
  const key = keyOf(wrapped);
  const { places, socket } = waiting.get(key) ?? {};
  // `admit` returns the connection that has to give way, which is this one if it gets no slot. A socket that was never
  // registered is admitted without a slot.
  const loser = socket && places?.admit(socket, share);
  if (loser !== undefined && loser === socket) return false;
  loser?.destroy();
  waiting.delete(key);
  admitted.add(wrapped);
  return true;
}
