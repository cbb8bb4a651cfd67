/**
 * Tracks which seeds (the configured addresses through which an agent joins its cluster) have never responded, for the
 * finding `silent-seeds`. A wrong name or a closed port in the list would otherwise go unnoticed: an agent that gets no
 * response at all assumes that it is the first of its cluster, and other agents miss the seed only when they need it.
 */
export interface SilentSeedsOptions {
  readonly seeds: readonly string[];
  /** This agent's advertised address. The agent may be among the seeds under another name. */
  readonly self: string;
  /** Calls `use` with the `address:port` of a seed, now or after a lookup. */
  readonly resolve: (seed: string, use: (address: string) => void) => void;
  /** Called for each seed that turns out to be this agent. */
  readonly onOwn: (seed: string) => void;
}

export class SilentSeeds {
  readonly #options: SilentSeedsOptions;
  readonly #silent: Set<string>;
  /** The resolved addresses of the silent seeds. A name may have both an IPv4 and an IPv6 address. */
  readonly #addresses = new Map<string, readonly string[]>();

  constructor(options: SilentSeedsOptions) {
    this.#options = options;
    this.#silent = new Set(options.seeds);
  }

  get list(): readonly string[] {
    return [...this.#silent];
  }

  /**
   * Resolves the silent seeds, and drops any that is this agent. Call it regularly, because a name's address can
   * change.
   */
  resolveAll(): void {
    const { self, resolve, onOwn } = this.#options;
    for (const seed of this.#silent) {
      // `resolve` calls back once per address. The new list replaces the old one only when an address arrives.
      const seedAddresses: string[] = [];
      resolve(seed, (address) => {
        seedAddresses.push(address);
        this.#addresses.set(seed, seedAddresses);
        resolve(self, (ownAddress) => {
          if (ownAddress !== address) return;
          this.#silent.delete(seed);
          onOwn(seed);
        });
      });
    }
  }

  /** Notes that a datagram has arrived from this address, so that a seed at that address is no longer silent. */
  onHeard(from: string): void {
    if (this.#silent.size === 0) return;
    for (const seed of this.#silent) if (this.#addresses.get(seed)?.includes(from)) this.#silent.delete(seed);
  }
}
