/**
 * Addresses of machines that are registered by host name, from this host's own resolver. Answers use what is known, and a name that
 * is in use is looked up again in the background. It keeps its last addresses while the resolver fails.
 */
import { lookup } from "node:dns/promises";

export type Lookup = (name: string) => Promise<readonly { readonly address: string }[]>;

/** Names that are remembered, and so also names that wait for a lookup. Beyond this, the one that came first is forgotten. */
const NAMES_MAX = 50_000;
/** Lookups at a time. The system's resolver runs in few threads, which also read files. */
const LOOKUPS_MAX = 2;
/** How long answers wait for a new name. After that they leave it out until it has an address. */
const WAIT_MS = 1000;
const ADDRESSES_MAX = 16;
const NONE: readonly string[] = [];

interface Known {
  readonly name: string;
  addresses: readonly string[];
  /** Infinite while a lookup waits or runs. */
  dueMs: number;
  /** Set while answers wait for the first lookup. */
  first: { readonly over: Promise<void>; readonly end: () => void } | undefined;
}

export interface HostNamesOptions {
  /** Names in it are not looked up: the resolver would ask this server. */
  readonly domain?: string;
  /** The form in which addresses are kept. Default: as text. */
  readonly encode?: (ip: string) => string;
  readonly onChanged?: (name: string) => void;
  readonly keepMs: number;
  readonly nowMs: () => number;
  readonly lookup?: Lookup | undefined;
}

export class HostNames {
  readonly #options: HostNamesOptions;
  readonly #lookup: Lookup;
  readonly #known = new Map<string, Known>();
  /** The names that wait for a lookup. New ones go first, since answers wait for them. */
  readonly #new = new Set<Known>();
  readonly #due = new Set<Known>();
  #lookups = 0;
  #edition = 0;

  constructor(options: HostNamesOptions) {
    this.#options = options;
    this.#lookup = options.lookup ?? (async (name) => lookup(name, { all: true }));
  }

  /** Grows whenever the addresses of a name change. */
  get edition(): number {
    return this.#edition;
  }

  /** Whether a machine with this name has been in an answer. */
  has(name: string): boolean {
    return this.#known.has(name);
  }

  /** The same list until the addresses change. Starts a lookup if one is due. */
  addressesOf(name: string): readonly string[] {
    const { domain, nowMs } = this.#options;
    if (domain !== undefined && (name === domain || name.endsWith(`.${domain}`))) return NONE;
    const known = this.#known.get(name) ?? this.#add(name);
    if (nowMs() >= known.dueMs) {
      known.dueMs = Infinity;
      (known.first === undefined ? this.#due : this.#new).add(known);
      this.#lookNext();
    }
    return known.addresses;
  }

  /** Resolves once each of the names has had its first lookup, or its time. Undefined if that is so already. */
  firstLookups(names: readonly string[]): Promise<unknown> | undefined {
    const awaited = names.flatMap((name) => this.#known.get(name)?.first?.over ?? []);
    return awaited.length === 0 ? undefined : Promise.all(awaited);
  }

  /** Lookups that have not begun are given up. */
  close(): void {
    this.#new.clear();
    this.#due.clear();
  }

  #add(name: string): Known {
    const [oldest] = this.#known.size >= NAMES_MAX ? this.#known.values() : [];
    if (oldest !== undefined) {
      this.#known.delete(oldest.name);
      this.#new.delete(oldest);
      this.#due.delete(oldest);
    }
    const known: Known = { name, addresses: NONE, dueMs: -Infinity, first: undefined };
    let release = (): void => undefined;
    const over = new Promise<void>((resolve) => (release = resolve));
    const end = (): void => {
      clearTimeout(timer);
      known.first = undefined;
      release();
    };
    const timer = setTimeout(end, WAIT_MS).unref();
    known.first = { over, end };
    this.#known.set(name, known);
    return known;
  }

  #lookNext(): void {
    if (this.#lookups >= LOOKUPS_MAX) return;
    const queue = this.#new.size > 0 ? this.#new : this.#due;
    const [next] = queue;
    if (next === undefined) return;
    queue.delete(next);
    void this.#look(next);
  }

  async #look(known: Known): Promise<void> {
    const { encode = (ip) => ip, onChanged } = this.#options;
    this.#lookups++;
    try {
      const found = await this.#lookup(known.name);
      // Resolvers rotate their answers. That is no change.
      const addresses = [...new Set(found.map(({ address }) => encode(address)))].sort().slice(0, ADDRESSES_MAX);
      if (addresses.join() !== known.addresses.join()) {
        known.addresses = addresses;
        this.#edition++;
        onChanged?.(known.name);
      }
    } catch {
      // The last addresses are the best answer while the resolver fails.
    }
    known.dueMs = this.#options.nowMs() + this.#options.keepMs;
    known.first?.end();
    this.#lookups--;
    this.#lookNext();
  }
}
