/**
 * The DNS server, which has its own thread, needs the IP addresses of machines that are registered by host name. It has
 * the main thread look them up, which shares the system's resolver fairly between all features. This class turns that
 * exchange of messages into a promise. A lookup's `turn` tells the main thread how to prioritise it.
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
