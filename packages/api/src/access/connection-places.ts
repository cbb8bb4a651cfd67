/**
 * Shares a listener's connections among its callers. A connection waits until a request on it is admitted, and then has a place. So silent
 * connections push out only each other, and a caller fills a listener only while no other caller needs it.
 */
import type { Socket } from "node:net";
import { Shares } from "@patina/base";

/** Connections that may wait at a full listener. */
const WAITING_MIN = 32;

/** The decisions, for any kind of connection. Each method returns the connection to close, if there is one. */
export class Places<Connection> {
  readonly #max: number;
  /** The oldest first. */
  readonly #waiting = new Set<Connection>();
  readonly #placed = new Shares<Connection>();

  constructor(max: number) {
    this.#max = max;
  }

  open(connection: Connection): Connection | undefined {
    this.#waiting.add(connection);
    if (this.#waiting.size <= Math.max(WAITING_MIN, this.#max - this.#placed.size)) return undefined;
    const [oldest] = this.#waiting;
    return this.#pushOut(oldest);
  }

  /** At a full listener, the caller with the most places loses one. If that is this caller, the connection keeps waiting and is returned. */
  admit(connection: Connection, share: string): Connection | undefined {
    if (!this.#waiting.has(connection)) return undefined;
    const isFull = this.#placed.size >= this.#max;
    const loser = isFull ? this.#placed.loserFor(share) : undefined;
    if (isFull && loser === undefined) return connection;
    this.#waiting.delete(connection);
    this.#placed.hold(connection, share);
    return this.#pushOut(loser);
  }

  close(connection: Connection): void {
    this.#waiting.delete(connection);
    this.#placed.delete(connection);
  }

  #pushOut(connection: Connection | undefined): Connection | undefined {
    if (connection !== undefined) this.close(connection);
    return connection;
  }
}

/** TLS and HTTP/2 wrap a socket, so the waiting ones are found by their addresses. */
const waiting = new Map<string | Socket, { readonly places: Places<Socket>; readonly socket: Socket }>();
const placed = new WeakSet<Socket>();

function keyOf(socket: Socket): string | Socket {
  const { localAddress, localPort, remoteAddress, remotePort } = socket;
  return remoteAddress === undefined ? socket : `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;
}

export function noteConnection(places: Places<Socket>, socket: Socket): void {
  const key = keyOf(socket);
  waiting.set(key, { places, socket });
  socket.once("close", () => {
    places.close(socket);
    if (waiting.get(key)?.socket === socket) waiting.delete(key);
  });
  places.open(socket)?.destroy();
}

/** False if the listener has no place for this connection. */
export function noteCaller(wrapped: Socket, share: string): boolean {
  if (placed.has(wrapped)) return true;
  const key = keyOf(wrapped);
  const { places, socket } = waiting.get(key) ?? {};
  const loser = socket && places?.admit(socket, share);
  if (loser !== undefined && loser === socket) return false;
  loser?.destroy();
  waiting.delete(key);
  placed.add(wrapped);
  return true;
}
