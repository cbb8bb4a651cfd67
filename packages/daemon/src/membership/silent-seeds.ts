/**
 * Finds the seeds that have never answered. A wrong name or a closed port in the list goes unnoticed otherwise: an agent without any answer
 * takes itself for the first of its cluster, and the others only miss a seed when they need it.
 */
export interface SilentSeedsOptions {
  readonly seeds: readonly string[];
  /** Where this agent is reached. It may be among the seeds under another name. */
  readonly self: string;
  /** Calls `use` with the `address:port` of a seed, now or after a lookup. */
  readonly resolve: (seed: string, use: (address: string) => void) => void;
  /** Called for each seed that turns out to be this agent. */
  readonly onOwn: (seed: string) => void;
}

export class SilentSeeds {
  readonly #options: SilentSeedsOptions;
  readonly #silent: Set<string>;
  /** The addresses of the silent seeds. A name may have one of each family. */
  readonly #addresses = new Map<string, readonly string[]>();

  constructor(options: SilentSeedsOptions) {
    this.#options = options;
    this.#silent = new Set(options.seeds);
  }

  get list(): readonly string[] {
    return [...this.#silent];
  }

  /** Call it regularly, since a name can get another address. */
  look(): void {
    const { self, resolve, onOwn } = this.#options;
    for (const seed of this.#silent) {
      const found: string[] = [];
      resolve(seed, (address) => {
        found.push(address);
        this.#addresses.set(seed, found);
        resolve(self, (own) => {
          if (own !== address) return;
          this.#silent.delete(seed);
          onOwn(seed);
        });
      });
    }
  }

  /** A member has sent a datagram from this address. */
  onHeard(from: string): void {
    if (this.#silent.size === 0) return;
    for (const seed of this.#silent) if (this.#addresses.get(seed)?.includes(from)) this.#silent.delete(seed);
  }
}
