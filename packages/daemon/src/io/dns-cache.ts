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
import { type LookupOneOptions, V4MAPPED } from "node:dns";
import { lookup as systemLookup } from "node:dns/promises";
import { isIP } from "node:net";
import { sourceTowards } from "@patina/system";

/** The IP version of a socket. `both` means an IPv6 socket that listens at every address, including IPv4 addresses. */
export type Family = 4 | 6 | "both";

/** `done` gets at most one address of each family, and none when there is no answer. */
export type Lookup = (host: string, family: Family, done: (...addresses: string[]) => void) => void;

export interface DnsCacheOptions {
  /** The family of the sending socket. An IPv6 socket reaches IPv4 addresses as well. */
  readonly family: Family;
  readonly monotonicMs: () => number;
  readonly lookup?: Lookup;
}

interface CacheEntry {
  addresses: readonly string[];
  /** When the last lookup finished. */
  askedMs: number;
  /** Whether a lookup is in progress. */
  isAsked: boolean;
  /** The callbacks that are waiting for the name's first address. */
  readonly waiting: ((address: string) => void)[];
}

const FRESH_MS = 30_000;
/** How soon a name without any known address is looked up again. */
const RETRY_MS = 2000;
const NAMES_MAX = 4096;
const LOOKUPS_MAX = 2;
const WAITING_MAX = 64;

export class DnsCache {
  readonly #options: DnsCacheOptions;
  readonly #lookup: Lookup;
  readonly #entries = new Map<string, CacheEntry>();
  /** When a datagram last came from these addresses. */
  readonly #heardMs = new Map<string, number>();
  #runningLookups = 0;

  constructor(options: DnsCacheOptions) {
    this.#options = options;
    this.#lookup = options.lookup ?? lookUp;
  }

  /** Calls `use` with each address to send to: at once if it is cached, after the lookup otherwise, and never if the lookup fails. */
  resolve(host: string, use: (address: string) => void): void {
    if (isIP(host) !== 0) return use(this.#forSocket(host));
    const entry = this.#entry(host);
    const ageMs = this.#options.monotonicMs() - entry.askedMs;
    const isDue = ageMs > (entry.addresses.length === 0 ? RETRY_MS : FRESH_MS);
    if (isDue && !entry.isAsked && this.#runningLookups < LOOKUPS_MAX) this.#startLookup(host, entry);
    if (entry.addresses.length > 0) for (const address of this.#addressesToUse(entry)) use(address);
    else if (entry.isAsked && entry.waiting.length < WAITING_MAX) entry.waiting.push(use);
  }

  /** Notes that a datagram has arrived from `address`, written as the socket reports it (IPv4 as `::ffff:a.b.c.d`). */
  noteHeard(address: string): void {
    if (this.#options.family !== "both") return;
    if (this.#heardMs.size >= NAMES_MAX && !this.#heardMs.has(address)) this.#heardMs.clear();
    this.#heardMs.set(address, this.#options.monotonicMs());
  }

  /** Returns the address from which a datagram has arrived recently, or else all the name's addresses. */
  #addressesToUse({ addresses }: CacheEntry): readonly string[] {
    if (addresses.length < 2) return addresses;
    const sinceMs = this.#options.monotonicMs() - FRESH_MS;
    const heard = addresses.find((address) => (this.#heardMs.get(address) ?? -Infinity) > sinceMs);
    return heard === undefined ? addresses : [heard];
  }

  /** Converts an IPv4 address to its mapped form if the socket uses IPv6. */
  #forSocket(ip: string): string {
    return isIP(ip) === 4 && this.#options.family !== 4 ? `::ffff:${ip}` : ip;
  }

  #entry(host: string): CacheEntry {
    const found = this.#entries.get(host);
    if (found !== undefined) return found;
    const [oldest] = this.#entries.keys();
    if (this.#entries.size >= NAMES_MAX && oldest !== undefined) this.#entries.delete(oldest);
    const entry: CacheEntry = { addresses: [], askedMs: -Infinity, isAsked: false, waiting: [] };
    this.#entries.set(host, entry);
    return entry;
  }

  #startLookup(host: string, entry: CacheEntry): void {
    this.#runningLookups++;
    entry.isAsked = true;
    this.#lookup(host, this.#options.family, (...addresses) => {
      this.#runningLookups--;
      entry.isAsked = false;
      entry.askedMs = this.#options.monotonicMs();
      // After a failed lookup, the previous addresses stay in use.
      if (addresses.length > 0) entry.addresses = addresses.map((ip) => this.#forSocket(ip));
      const waiting = entry.waiting.splice(0);
      for (const address of this.#addressesToUse(entry)) for (const use of waiting) use(address);
    });
  }
}

const lookUp: Lookup = (host, family, done) => {
  void (async () => done(...(await addressesFor(host, family))))();
};

/**
 * Returns an empty list if the lookup fails. To membership, the host then looks like a member that does not respond.
 */
async function addressesFor(host: string, family: Family): Promise<string[]> {
  if (family !== "both") return firstAddress(host, { family, ...(family === 6 ? { hints: V4MAPPED } : {}) });
  const routed: string[] = [];
  // Each family is looked up separately, because a combined lookup may return only the name's first line in /etc/hosts.
  // Addresses to which this host has no route are left out.
  for (const ipVersion of [4, 6])
    for (const ip of await firstAddress(host, { family: ipVersion }))
      if ((await sourceTowards(ip)) !== undefined) routed.push(ip);
  return routed;
}

async function firstAddress(host: string, options: LookupOneOptions): Promise<string[]> {
  return systemLookup(host, options).then(
    ({ address }) => [address],
    () => [],
  );
}
