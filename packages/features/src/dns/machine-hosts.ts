/**
 * A machine can be registered by host name, such as `db1.example.com`, but a DNS response needs its IP addresses. A
 * shared cache (`HostNames`) looks those up. This class tracks the results for the machines of one DNS name, so that
 * the name's records are encoded again only when an address changes.
 */
import type { HostNames } from "../host-names.js";
import type { Bytes } from "./wire.js";

/** How often a queried name checks whether its machines' host names are due for another lookup. */
const HOSTS_CHECK_EVERY_MS = 1000;

export class MachineHosts {
  readonly #app: string;
  readonly #cache: HostNames;
  readonly #addresses: Map<string, readonly Bytes[]>;
  /** The cache's change counter at the last check. */
  #checkedEdition: number | undefined;
  #nextCheckMs = -Infinity;
  #lookingUp: Promise<unknown> | undefined;

  constructor(app: string, names: readonly string[], cache: HostNames) {
    this.#app = app;
    this.#cache = cache;
    this.#addresses = new Map(names.map((name) => [name, cache.addressesOf(name, app)]));
    this.#lookingUp = cache.pendingFirstLookups(names)?.then(() => (this.#lookingUp = undefined));
  }

  /** Set while new host names are being looked up. A response must wait for it, or it would omit their machines. */
  get pendingHostLookups(): Promise<unknown> | undefined {
    return this.#lookingUp;
  }

  /** The addresses of each host name, as of the last check. */
  get addresses(): ReadonlyMap<string, readonly Bytes[]> {
    return this.#addresses;
  }

  /** Picks up new lookup results, and returns whether any address has changed. */
  refresh(nowMs: number): boolean {
    if (this.#checkedEdition === this.#cache.changeCount && nowMs < this.#nextCheckMs) return false;
    this.#checkedEdition = this.#cache.changeCount;
    this.#nextCheckMs = nowMs + HOSTS_CHECK_EVERY_MS;
    let hasChanged = false;
    for (const [name, before] of this.#addresses) {
      // This also starts a lookup if one is due. It returns the same array for as long as the addresses are unchanged.
      const addresses = this.#cache.addressesOf(name, this.#app);
      if (addresses === before) continue;
      this.#addresses.set(name, addresses);
      hasChanged = true;
    }
    return hasChanged;
  }
}
