/**
 * Caches the IP addresses of members' host names for the membership socket, so that a DNS outage does not make a
 * healthy cluster look dead. A stale name is looked up in the background, and its last address is used meanwhile.
 *
 * There are limits on the size of the cache, on the datagrams that wait for a name's first lookup, and on concurrent
 * lookups, which share a small thread pool with file access.
 *
 * A member whose name has both an IPv4 and an IPv6 address may listen at only one of them. Datagrams are sent to both
 * addresses until the member has sent a datagram from one.
 */
import { isIP } from "node:net";
import { type Family, lookUpAddresses } from "./dns-lookup.ts";

/** `done` gets at most one address of each family, and none when there is no answer. */
export type Lookup = (host: string, family: Family, done: (...addresses: string[]) => void) => void;

export interface DnsCacheOptions {
  /** The IP version of the sending socket: 4, 6 or `both`. An IPv6 socket reaches IPv4 addresses as well. */
  readonly family: Family;
  readonly monotonicMs: () => number;
  readonly lookup?: Lookup;
}

interface CacheEntry {
  addresses: readonly string[];
  /** When the last lookup finished. */
  lookedUpMs: number;
  isLookingUp: boolean;
  /** The callbacks that are waiting for the name's first address. */
  readonly waiting: ((address: string) => void)[];
}

const FRESH_MS = 30_000;
/** How soon a name without any known address is looked up again. */
const RETRY_MS = 2000;
const NAMES_MAX = 4096;
const LOOKUPS_MAX = 2;
const WAITING_MAX = 64;
const NEVER = -Infinity;

export class DnsCache {
  readonly #options: DnsCacheOptions;
  readonly #lookup: Lookup;
  readonly #entries = new Map<string, CacheEntry>();
  /** When a datagram last came from these addresses. */
  readonly #lastDatagramMs = new Map<string, number>();
  #runningLookups = 0;

  constructor(options: DnsCacheOptions) {
    this.#options = options;
    this.#lookup = options.lookup ?? lookUp;
  }

  /**
   * Calls `use` with each address to send to: at once if it is cached, and otherwise after the lookup. For a name
   * without a cached address, `use` is never called if the lookup fails, cannot start yet, or has too many waiters.
   */
  resolve(host: string, use: (address: string) => void): void {
    const isIpAddress = isIP(host) !== 0;
    if (isIpAddress) return use(this.#forSocket(host));
    const entry = this.#findOrAddEntry(host);
    if (this.#shouldLookUp(entry)) this.#startLookup(host, entry);
    if (entry.addresses.length > 0) {
      for (const address of this.#addressesToUse(entry)) use(address);
    } else if (entry.isLookingUp && entry.waiting.length < WAITING_MAX) {
      entry.waiting.push(use);
    }
  }

  /** Notes that a datagram has arrived from `address`, written as the socket reports it (IPv4 as `::ffff:a.b.c.d`). */
  noteHeard(address: string): void {
    if (this.#options.family !== "both") return; // A name has two addresses to choose from only with `both`.
    if (this.#lastDatagramMs.size >= NAMES_MAX && !this.#lastDatagramMs.has(address)) this.#lastDatagramMs.clear();
    this.#lastDatagramMs.set(address, this.#options.monotonicMs());
  }

  #shouldLookUp(entry: CacheEntry): boolean {
    const ageMs = this.#options.monotonicMs() - entry.lookedUpMs;
    const ageLimitMs = entry.addresses.length === 0 ? RETRY_MS : FRESH_MS;
    const canStart = !entry.isLookingUp && this.#runningLookups < LOOKUPS_MAX;
    return ageMs > ageLimitMs && canStart;
  }

  /** Returns the address from which a datagram has arrived recently, or else all the name's addresses. */
  #addressesToUse({ addresses }: CacheEntry): readonly string[] {
    if (addresses.length < 2) return addresses;
    const sinceMs = this.#options.monotonicMs() - FRESH_MS;
    const heard = addresses.find((address) => (this.#lastDatagramMs.get(address) ?? NEVER) > sinceMs);
    return heard === undefined ? addresses : [heard];
  }

  /** Converts an IPv4 address to its mapped form if the socket uses IPv6. */
  #forSocket(ip: string): string {
    return isIP(ip) === 4 && this.#options.family !== 4 ? `::ffff:${ip}` : ip;
  }

  #findOrAddEntry(host: string): CacheEntry {
    const found = this.#entries.get(host);
    if (found !== undefined) return found;
    const [oldest] = this.#entries.keys();
    if (this.#entries.size >= NAMES_MAX && oldest !== undefined) this.#entries.delete(oldest);
    const entry: CacheEntry = { addresses: [], lookedUpMs: NEVER, isLookingUp: false, waiting: [] };
    this.#entries.set(host, entry);
    return entry;
  }

  #startLookup(host: string, entry: CacheEntry): void {
    this.#runningLookups++;
    entry.isLookingUp = true;
    this.#lookup(host, this.#options.family, (...addresses) => {
      this.#runningLookups--;
      entry.isLookingUp = false;
      entry.lookedUpMs = this.#options.monotonicMs();
      // After a failed lookup, the previous addresses stay in use.
      if (addresses.length > 0) entry.addresses = addresses.map((ip) => this.#forSocket(ip));
      const waiting = entry.waiting.splice(0);
      for (const address of this.#addressesToUse(entry)) for (const use of waiting) use(address);
    });
  }
}

const lookUp: Lookup = (host, family, done) => {
  void (async () => done(...(await lookUpAddresses(host, family))))();
};
