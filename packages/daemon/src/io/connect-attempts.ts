/**
 * Times out the TCP connections that `Streams` opens to other members, and remembers which addresses have accepted
 * them. If replication stalls, this tells a closed port from a network path that passes only small packets.
 */
import type { Socket } from "node:net";
import { CONNECTIONS_MAX } from "./gossip-server.ts";

/** This timeout can be short, because the other host's kernel accepts a TCP connection however busy that host is. */
const CONNECT_TIMEOUT_MS = 3000;

export class ConnectAttempts {
  /** Addresses whose last connection was accepted. Beyond `CONNECTIONS_MAX`, the oldest is forgotten. */
  readonly #acceptingAddresses = new Set<string>();

  /** Records for `wasLastAccepted` whether this socket connects, and applies the connect timeout. */
  watch<T extends Socket>(address: string, socket: T): T {
    const onFailed = (): boolean => this.#acceptingAddresses.delete(address);
    socket.once("close", onFailed).once("connect", () => {
      socket.off("close", onFailed);
      this.#acceptingAddresses.add(address);
      const [oldest = ""] = this.#acceptingAddresses;
      if (this.#acceptingAddresses.size > CONNECTIONS_MAX) this.#acceptingAddresses.delete(oldest);
    });
    return limitConnecting(socket);
  }

  wasLastAccepted(address: string): boolean {
    return this.#acceptingAddresses.has(address);
  }
}

function limitConnecting<T extends Socket>(socket: T): T {
  const giveUp = (): void => {
    if (socket.connecting) socket.destroy(new Error("the connection timed out"));
  };
  // After the process has stalled, Node runs timers before it learns that the connection was accepted long ago.
  // `setImmediate` lets it handle that event first.
  const timer = setTimeout(() => setImmediate(giveUp), CONNECT_TIMEOUT_MS);
  for (const event of ["connect", "close"]) socket.once(event, () => clearTimeout(timer));
  return socket;
}
