/** An admitted request holds a lease, which ends with its connection or its credential. */
import type { Caller } from "../rights.js";

/** A credential is checked this often while its request lasts. */
const LOOK_EVERY_MS = 500;

/** The answer or the connection that a request's work hangs on. Destroying it ends that work. */
export interface Held {
  readonly destroyed: boolean;
  destroy(): unknown;
  once(event: "close", listener: () => void): unknown;
}

export interface Lease {
  readonly caller: Caller;
  /** Names the caller where callers share a budget: its credential, or else its address. */
  readonly share: string;
  /** The caller may read the rows of tokens. */
  readonly mayReadSecrets: boolean;
  /** The caller's address, and the header that names its operation. Both are for the record of events. */
  readonly from?: string | undefined;
  readonly operation?: string | undefined;
  /** Aborts when the answer is over, the client has left, or the credential has ended. */
  readonly signal: AbortSignal;
}

/** Most requests never ask for the signal, and creating one takes longer than admitting them. */
export function leaseOn(held: Held | undefined, terms: Omit<Lease, "signal">): Lease {
  let ended: AbortController | undefined;
  return {
    ...terms,
    get signal() {
      if (ended !== undefined) return ended.signal;
      const controller = (ended = new AbortController());
      if (held?.destroyed === true) controller.abort();
      else held?.once("close", () => controller.abort());
      return controller.signal;
    },
  };
}

interface Watched {
  readonly whyEnded: Caller["whyEnded"];
  /** The connection, which may close without a word to a pipelined answer. */
  readonly socket: Pick<Held, "destroyed"> | undefined;
  isDue: boolean;
}

/** Cuts the requests whose credential has ended. The limits on connections bound their number. */
export class Leases {
  readonly #watched = new Map<Held, Watched>();
  readonly #haveAllEnded: () => boolean;
  readonly #onCut: () => void;
  #timer: NodeJS.Timeout | undefined;

  constructor(haveAllEnded: () => boolean, onCut: () => void) {
    this.#haveAllEnded = haveAllEnded;
    this.#onCut = onCut;
  }

  watch(held: Held, socket: Watched["socket"], whyEnded: Watched["whyEnded"]): void {
    if (this.#watched.has(held)) return;
    this.#watched.set(held, { whyEnded, socket, isDue: false });
    held.once("close", () => this.#watched.delete(held));
    this.#timer ??= setInterval(() => this.#look(), LOOK_EVERY_MS).unref();
  }

  #look(): void {
    for (const [held, watched] of this.#watched) {
      if (held.destroyed || watched.socket?.destroyed === true) this.#watched.delete(held);
      else this.#judge(held, watched);
    }
    if (this.#watched.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** The cut comes at the second look, so that a token that revokes itself still gets its answer. */
  #judge(held: Held, watched: Watched): void {
    const wasDue = watched.isDue;
    watched.isDue = this.#haveAllEnded() || watched.whyEnded?.() !== undefined;
    if (!wasDue || !watched.isDue) return;
    this.#watched.delete(held);
    held.destroy();
    this.#onCut();
  }
}
