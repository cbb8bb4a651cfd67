/**
 * Addresses of machines that are registered by host name, from this machine's own resolver. Each name is looked up once in a while, and
 * keeps its last addresses while the resolver fails.
 */
import { lookup } from "node:dns/promises";
import { systemNow } from "@patina/system";
import type { Endpoint } from "./answer.js";

export type Lookup = (name: string) => Promise<readonly { readonly address: string; readonly family: number }[]>;

/** Names that are remembered. Beyond this, the one looked up first is forgotten. */
const NAMES_MAX = 10_000;
/** Lookups at a time. The system's resolver runs in few threads, which also read files. */
const LOOKUPS_MAX = 2;
/** How long an answer waits for a name. Resolvers ask again after a few seconds. */
const WAIT_MS = 1000;
const ADDRESSES_MAX = 16;

type Addresses = readonly Pick<Endpoint, "host" | "family">[];

interface Known {
  addresses: Addresses;
  atMs: number;
  looking: Promise<void> | undefined;
}

export class HostNames {
  readonly #keepMs: number;
  readonly #domain: string;
  readonly #lookup: Lookup;
  readonly #known = new Map<string, Known>();
  #lookups = 0;

  /** Names in `domain` are not looked up: the resolver would ask this server. */
  constructor(options: { readonly domain: string; readonly keepMs: number; readonly lookup?: Lookup }) {
    this.#domain = options.domain;
    this.#keepMs = options.keepMs;
    this.#lookup = options.lookup ?? (async (name) => lookup(name, { all: true }));
  }

  /** The endpoints with addresses instead of names. A name without an address is left out. */
  async addressed(endpoints: readonly Endpoint[]): Promise<readonly Endpoint[]> {
    if (endpoints.every(({ family }) => family !== "name")) return endpoints;
    // Few lookups run at a time, so the names that have waited longest go first.
    const lookedUpMs = (name: string): number => this.#known.get(name)?.atMs ?? Number.MIN_SAFE_INTEGER;
    const names = [...new Set(endpoints.flatMap(({ host, family }) => (family === "name" ? [host] : [])))];
    names.sort((a, b) => lookedUpMs(a) - lookedUpMs(b));
    const found = new Map(await Promise.all(names.map(async (name) => [name, await this.#addressesOf(name)] as const)));
    return endpoints.flatMap(
      (endpoint) => found.get(endpoint.host)?.map((address) => ({ ...endpoint, ...address })) ?? [endpoint],
    );
  }

  async #addressesOf(name: string): Promise<Addresses> {
    if (name === this.#domain || name.endsWith(`.${this.#domain}`)) return [];
    const known = this.#known.get(name) ?? { addresses: [], atMs: -Infinity, looking: undefined };
    this.#known.set(name, known);
    for (const oldest of this.#known.keys()) {
      if (this.#known.size <= NAMES_MAX) break;
      this.#known.delete(oldest);
    }
    const isFresh = systemNow().monotonicMs - known.atMs < this.#keepMs;
    if (!isFresh && known.looking === undefined && this.#lookups < LOOKUPS_MAX) known.looking = this.#look(name, known);
    if (!isFresh && known.addresses.length === 0 && known.looking !== undefined) await within(known.looking, WAIT_MS);
    return known.addresses;
  }

  async #look(name: string, known: Known): Promise<void> {
    this.#lookups++;
    try {
      const found = await this.#lookup(name);
      known.addresses = found.slice(0, ADDRESSES_MAX).map(({ address, family }) => {
        return { host: address, family: family === 6 ? 6 : 4 };
      });
    } catch {
      // The last addresses are the best answer while the resolver fails.
    } finally {
      known.atMs = systemNow().monotonicMs;
      known.looking = undefined;
      this.#lookups--;
    }
  }
}

async function within(work: Promise<void>, waitMs: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<void>((resolve) => (timer = setTimeout(resolve, waitMs)));
  await Promise.race([work, late]);
  clearTimeout(timer);
}
