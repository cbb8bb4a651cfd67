/**
 * Ties a running API request to its credential. The guard gives each admitted request a _lease_, which tells routes who
 * is calling, and signals when their work should stop. Streaming requests can run for days, so `Leases` rechecks their
 * credentials, and closes a request whose credential has expired or been revoked. These leases are unrelated to the
 * leases of registrars.
 */
import type { Caller } from "../rights.js";

/** A credential is checked this often while its request lasts. */
const CHECK_EVERY_MS = 500;

/** The response or the connection that a request's work depends on. Destroying it stops that work. */
export interface RequestHandle {
  readonly destroyed: boolean;
  destroy(): unknown;
  once(event: "close", listener: () => void): unknown;
}

export interface Lease {
  readonly caller: Caller;
  /** The key under which the caller's use of shared limits is counted: its credential's id, or else its address. */
  readonly share: string;
  /** Whether the caller's SQL may read the table of tokens. */
  readonly mayReadSecrets: boolean;
  /** The caller's address, and the header that names its operation. Both are recorded in the event log. */
  readonly from?: string | undefined;
  readonly operation?: string | undefined;
  /** Aborts when the response is complete, the client has disconnected, or the credential has become invalid. */
  readonly signal: AbortSignal;
}

/**
 * Creates a lease. Its signal is created lazily, because most requests never use it, and creating one takes longer than
 * admitting a request.
 */
export function leaseOn(handle: RequestHandle | undefined, terms: Omit<Lease, "signal">): Lease {
  let cachedController: AbortController | undefined;
  return {
    ...terms,
    get signal() {
      if (cachedController !== undefined) return cachedController.signal;
      const controller = (cachedController = new AbortController());
      if (handle?.destroyed === true) controller.abort();
      else handle?.once("close", () => controller.abort());
      return controller.signal;
    },
  };
}

interface Watched {
  /** Returns why the credential has become invalid, or undefined while it is valid. */
  readonly whyEnded: Caller["whyEnded"];
  /** The connection is checked too, because a pipelined response gets no `close` event when its connection closes. */
  readonly socket: Pick<RequestHandle, "destroyed"> | undefined;
  /** Whether the last check found the credential invalid. */
  isDue: boolean;
}

/** Closes running requests whose credential is no longer valid. The limits on connections bound how many it watches. */
export class Leases {
  readonly #watched = new Map<RequestHandle, Watched>();
  readonly #haveAllEnded: () => boolean;
  readonly #onClosed: () => void;
  #timer: NodeJS.Timeout | undefined;

  /** `haveAllEnded` returns true if every request must be closed, because this agent's own host was revoked. */
  constructor(haveAllEnded: () => boolean, onClosed: () => void) {
    this.#haveAllEnded = haveAllEnded;
    this.#onClosed = onClosed;
  }

  watch(handle: RequestHandle, socket: Watched["socket"], whyEnded: Watched["whyEnded"]): void {
    if (this.#watched.has(handle)) return;
    this.#watched.set(handle, { whyEnded, socket, isDue: false });
    handle.once("close", () => this.#watched.delete(handle));
    this.#timer ??= setInterval(() => this.#checkAll(), CHECK_EVERY_MS).unref();
  }

  #checkAll(): void {
    for (const [handle, watched] of this.#watched) {
      if (handle.destroyed || watched.socket?.destroyed === true) this.#watched.delete(handle);
      else this.#closeIfInvalid(handle, watched);
    }
    if (this.#watched.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /**
   * A request is closed only at the second failed check, so that a request which revokes its own token still gets its
   * response.
   */
  #closeIfInvalid(handle: RequestHandle, watched: Watched): void {
    const wasDue = watched.isDue;
    watched.isDue = this.#haveAllEnded() || watched.whyEnded?.() !== undefined;
    if (!wasDue || !watched.isDue) return;
    this.#watched.delete(handle);
    handle.destroy();
    this.#onClosed();
  }
}
