/**
 * Caches the IP addresses of machines that are registered by host name, because DNS and xDS responses need addresses.
 * Names are resolved with this host's own resolver. Responses use the cached addresses, while names that are in use are
 * refreshed in the background. If the resolver fails, a name keeps its last addresses.
 */
import { lookup } from "node:dns/promises";
import { FairShares } from "@patina/base";
import { type Job, LookupTurns } from "./lookup-turns.js";
import type { AddressRewriter } from "./own-name.js";

/** Tells the scheduler in `lookup-turns.ts` which app a lookup is for, and how to prioritise it. */
export interface LookupTurn {
  readonly app: string;
  readonly wasSlow: boolean;
  readonly isUrgent: boolean;
}

export type Lookup = (name: string, turn: LookupTurn) => Promise<readonly { readonly address: string }[]>;

/**
 * The most cached names, which also bounds the lookup queue. Beyond it, the app with the most names loses its oldest.
 */
const NAMES_MAX = 50_000;
/**
 * How long responses wait for a new name. After that, they omit it until it resolves, and its lookup counts as slow.
 */
const WAIT_MS = 1000;
const ADDRESSES_MAX = 16;
const NONE: readonly string[] = [];
/** All features of a process share the system's resolver. */
const SYSTEM_TURNS = new LookupTurns();

interface CachedHost extends Job {
  readonly name: string;
  addresses: readonly string[];
  wasSlow: boolean;
  /** When the next lookup is due. It is -Infinity before the first lookup, and Infinity while a lookup is running. */
  dueMs: number;
  /** Set while responses are waiting for the first lookup. Calling `end` resolves `over`. */
  first: { readonly over: Promise<void>; readonly end: () => void } | undefined;
}

export interface HostNamesOptions {
  /** The DNS server's own domain. Names in it are not looked up, because the query would come back to this server. */
  readonly domain?: string;
  /** The form in which addresses are kept. Default: as text. */
  readonly encode?: (ip: string) => string;
  readonly onChanged?: (name: string) => void;
  /** How long a lookup's result is used before the next lookup is due. */
  readonly keepMs: number;
  readonly nowMs: () => number;
  readonly lookup?: Lookup | undefined;
  /** Adjusts the resolved addresses so that other hosts can use them. */
  readonly forOthers?: AddressRewriter | undefined;
}

/** Resolves a name on behalf of another thread's `HostNames`, scheduled together with this thread's own lookups. */
export const lookUpInTurn: Lookup = async (name, { app, wasSlow, isUrgent }) =>
  new Promise((resolve, reject) => {
    const run = async (): Promise<void> => lookup(name, { all: true }).then(resolve, reject);
    SYSTEM_TURNS.add({ wasSlow, run }, app, isUrgent);
  });

export class HostNames {
  readonly #options: HostNamesOptions;
  readonly #lookup: Lookup;
  readonly #known = new Map<string, CachedHost>();
  /** Charges each name to an app (its "payer"), so that one app cannot fill the cache. */
  readonly #shares = new FairShares<CachedHost>();
  readonly #turns: LookupTurns;
  #edition = 0;

  constructor(options: HostNamesOptions) {
    this.#options = options;
    this.#lookup = options.lookup ?? (async (name) => lookup(name, { all: true }));
    this.#turns = options.lookup === undefined ? SYSTEM_TURNS : new LookupTurns();
  }

  /** A counter that increases whenever any name's addresses change. */
  get edition(): number {
    return this.#edition;
  }

  /** Whether the name is cached, which means that a machine with this host name has been requested. */
  has(name: string): boolean {
    return this.#known.has(name);
  }

  /**
   * Returns the cached addresses, as the same array until they change. If a lookup is due, it is queued for `app`, or
   * by default for the app that first used the name.
   */
  addressesOf(name: string, app?: string): readonly string[] {
    const { domain, nowMs } = this.#options;
    if (domain !== undefined && (name === domain || name.endsWith(`.${domain}`))) return NONE;
    const known = this.#known.get(name) ?? this.#add(name, app ?? "");
    if (nowMs() >= known.dueMs) {
      const payer = app ?? this.#shares.payerOf(known) ?? "";
      const isFirstLookup = known.dueMs === -Infinity;
      this.#turns.add(known, payer, isFirstLookup);
    }
    return known.addresses;
  }

  /**
   * Resolves once the first lookup of each name has finished or timed out. Undefined if there is nothing to wait for.
   */
  firstLookups(names: readonly string[]): Promise<unknown> | undefined {
    const awaited = names.flatMap((name) => this.#known.get(name)?.first?.over ?? []);
    return awaited.length === 0 ? undefined : Promise.all(awaited);
  }

  /** Cancels the lookups that have not started. */
  close(): void {
    for (const known of this.#known.values()) this.#turns.delete(known);
  }

  /** Makes room for a name of `app`. An app that already has its fair share loses its own oldest name. */
  #forgetOne(app: string): void {
    const [oldestOfApp] = this.#shares.itemsOf(app);
    const [oldestOverall] = this.#known.values();
    const loser = this.#shares.itemToEvictFor(app) ?? oldestOfApp ?? oldestOverall;
    if (loser === undefined) return;
    this.#known.delete(loser.name);
    this.#shares.delete(loser);
    this.#turns.delete(loser);
  }

  #add(name: string, app: string): CachedHost {
    if (this.#known.size >= NAMES_MAX) this.#forgetOne(app);
    const run = async (payer: string): Promise<void> => this.#resolve(known, payer);
    const known: CachedHost = { name, addresses: NONE, dueMs: -Infinity, first: undefined, wasSlow: false, run };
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
    this.#shares.hold(known, app);
    return known;
  }

  async #resolve(known: CachedHost, app: string): Promise<void> {
    const { encode = (ip) => ip, forOthers, onChanged, nowMs, keepMs } = this.#options;
    const beganMs = nowMs();
    known.dueMs = Infinity;
    try {
      const resolved = (
        await this.#lookup(known.name, { app, wasSlow: known.wasSlow, isUrgent: known.first !== undefined })
      ).map(({ address }) => address);
      const found = forOthers === undefined ? resolved : await forOthers(known.name, resolved);
      // Sort the addresses, so that a resolver that rotates them does not seem to change them.
      const addresses = [...new Set(found.map((address) => encode(address)))].sort().slice(0, ADDRESSES_MAX);
      if (addresses.join() !== known.addresses.join()) {
        known.addresses = addresses;
        this.#edition++;
        onChanged?.(known.name);
      }
    } catch {
      // The last addresses are the best answer while the resolver fails.
    }
    known.wasSlow = nowMs() - beganMs >= WAIT_MS;
    known.dueMs = nowMs() + keepMs;
    known.first?.end();
  }
}
