/**
 * Shares a listener's limited number of connections fairly among its callers. A new connection counts as _waiting_
 * until one of its requests is admitted, and only then gets a _slot_ in its caller's name. Connections that never send
 * a valid request therefore displace only each other. One caller can use all slots, but only while no other caller
 * needs any.
 */
import { FairShares } from "@patina/base";

/** The number of connections that may still wait when all slots are taken. */
const WAITING_MIN = 32;

/** Assigns the slots, without doing any I/O. The listener must close the connections that are evicted. */
export class ConnectionSlots<Connection> {
  readonly #max: number;
  /** The connections without a slot, oldest first. */
  readonly #waiting = new Set<Connection>();
  readonly #admitted = new FairShares<Connection>();

  constructor(max: number) {
    this.#max = max;
  }

  /**
   * Adds a waiting connection. As many may wait as there are free slots, and at least `WAITING_MIN`. Beyond that, the
   * oldest is evicted and returned.
   */
  open(connection: Connection): Connection | undefined {
    this.#waiting.add(connection);
    if (this.#waiting.size <= Math.max(WAITING_MIN, this.#max - this.#admitted.size)) return undefined;
    const [oldest] = this.#waiting;
    return this.#evict(oldest);
  }

  /**
   * Gives a connection a slot for the caller that `share` names. If all slots are taken, it returns one of two things:
   *
   * - A connection of the caller with the most slots, which is evicted to make room.
   * - `connection` itself, if its own caller would be the one to lose a slot. It is then refused, and keeps waiting.
   */
  admit(connection: Connection, share: string): Connection | undefined {
    if (!this.#waiting.has(connection)) return undefined;
    const isFull = this.#admitted.size >= this.#max;
    const evicted = isFull ? this.#admitted.itemToEvictFor(share) : undefined;
    if (isFull && evicted === undefined) return connection;
    this.#waiting.delete(connection);
    this.#admitted.hold(connection, share);
    return this.#evict(evicted);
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
