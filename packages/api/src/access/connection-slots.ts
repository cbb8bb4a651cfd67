/**
 * Shares a listener's limited number of connections fairly among its callers. A new connection counts as _waiting_.
 * Once one of its requests is admitted, the connection gets a _slot_ in its caller's name.
 *
 * A waiting connection can evict only another waiting connection, so a client that never sends a valid request cannot
 * take anybody's slot. One caller can use all slots, but only while no other caller needs any.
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
   * Adds a waiting connection. If too many connections are now waiting, evicts and returns the oldest of them. The
   * limit is the number of free slots, but at least `WAITING_MIN`.
   */
  open(connection: Connection): Connection | undefined {
    this.#waiting.add(connection);
    if (this.#waiting.size <= Math.max(WAITING_MIN, this.#max - this.#admitted.size)) return undefined;
    const [oldest] = this.#waiting;
    return this.#evict(oldest);
  }

  /**
   * Tries to give a waiting connection a slot in the name of `caller`. Returns:
   *
   * - Undefined if a slot was free, or if the connection was not waiting.
   * - Another connection, which was evicted to free a slot. That connection's caller had the most slots.
   * - `connection` itself, if all slots are taken and `caller` already has its fair share. Nothing is evicted, and the
   *   connection still counts as waiting.
   */
  admit(connection: Connection, caller: string): Connection | undefined {
    if (!this.#waiting.has(connection)) return undefined;
    const isFull = this.#admitted.size >= this.#max;
    const evicted = isFull ? this.#admitted.itemToEvictFor(caller) : undefined;
    if (isFull && evicted === undefined) return connection;
    this.#waiting.delete(connection);
    this.#admitted.hold(connection, caller);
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
