/**
 * Lets the DNS thread resolve machines' host names through the main thread, which shares the system's resolver fairly
 * between all features. Each request has an id, and `known-names.ts` passes the reply with that id to `onResult`.
 */
import type { Lookup } from "../host-names.js";
import type { ToMainThread } from "./protocol.js";

export class MainThreadLookups {
  readonly #send: (message: ToMainThread) => void;
  /** The pending host name lookups, by id. */
  readonly #lookups = new Map<number, (addresses: readonly string[] | undefined) => void>();
  #lastLookupId = 0;

  constructor(send: (message: ToMainThread) => void) {
    this.#send = send;
  }

  readonly lookup: Lookup = async (host, turn) => {
    const id = ++this.#lastLookupId;
    this.#send({ kind: "lookup", id, host, turn });
    const addresses = await new Promise<readonly string[] | undefined>((resolve) => this.#lookups.set(id, resolve));
    this.#lookups.delete(id);
    if (addresses === undefined) throw new Error(`cannot look up ${host}`);
    return addresses.map((address) => ({ address }));
  };

  /** `addresses` is undefined if the lookup failed. */
  onResult(id: number, addresses: readonly string[] | undefined): void {
    this.#lookups.get(id)?.(addresses);
  }
}
