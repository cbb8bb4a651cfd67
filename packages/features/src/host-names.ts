/**
 * Caches the IP addresses of machines that are registered by host name, because DNS and xDS responses need addresses.
 * Names are resolved with this host's own resolver. For a name such as `db1.example.com`:
 *
 * 1. The first call of `addressesOf` returns no addresses, and queues a lookup. Apps take turns in that queue.
 * 2. The response that needs the name waits for `pendingFirstLookups`, for at most a second.
 * 3. Later calls return the cached addresses, and queue a background lookup once these are `keepMs` old. If the
 *    resolver fails, the name keeps its last addresses.
 */
import { lookup } from "node:dns/promises";
import { FairShares } from "@patina/base";
import { type Job, LookupScheduler } from "./lookup-turns.ts";
import type { AddressRewriter } from "./own-name.ts";

/** Tells the lookup queue which app a lookup is for, and how to prioritise it. */
export interface LookupTurn {
  readonly app: string;
  /** Whether the name's previous lookup was slow. */
  readonly wasSlow: boolean;
  /** Whether a response is waiting for the result. */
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
/** The app to which a name is charged if the caller names none. */
const NO_APP = "";
const NONE: readonly string[] = [];
/** All features of a process share the system's resolver. */
const SYSTEM_SCHEDULER = new LookupScheduler();

interface CachedHost extends Job {
  readonly name: string;
  addresses: readonly string[];
  wasSlow: boolean;
  state: "new" | "looking-up" | "looked-up";
  /** In the state `looked-up`, when the next lookup is due. */
  dueMs: number;
  /** Set while responses are waiting for the first lookup. Calling `end` resolves `ended`. */
  firstWait: { readonly ended: Promise<void>; readonly end: () => void } | undefined;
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
  /** Replaces the system's resolver. The DNS thread passes a function that asks the main thread. */
  readonly lookup?: Lookup | undefined;
  /** Adjusts the resolved addresses so that other hosts can use them. */
  readonly forOthers?: AddressRewriter | undefined;
}

export class HostNames {
  readonly #options: HostNamesOptions;
  readonly #lookup: Lookup;
  readonly #hosts = new Map<string, CachedHost>();
  /** Charges each name to an app (its "payer"), so that one app cannot fill the cache. */
  readonly #hostsByApp = new FairShares<CachedHost>();
  readonly #scheduler: LookupScheduler;
  #edition = 0;

  constructor(options: HostNamesOptions) {
    this.#options = options;
    this.#lookup = options.lookup ?? (async (name) => lookup(name, { all: true }));
    this.#scheduler = options.lookup === undefined ? SYSTEM_SCHEDULER : new LookupScheduler();
  }

  /** A counter that increases whenever any name's addresses change. */
  get changeCount(): number {
    return this.#edition;
  }

  /** Whether the name is cached, which means that a machine with this host name has been requested. */
  has(name: string): boolean {
    return this.#hosts.has(name);
  }

  /**
   * Returns the cached addresses, as the same array until they change. If a lookup is due, it is queued for `app`, or
   * by default for the app that first used the name.
   */
  addressesOf(name: string, app?: string): readonly string[] {
    const { domain, nowMs } = this.#options;
    if (domain !== undefined && (name === domain || name.endsWith(`.${domain}`))) return NONE;
    const host = this.#hosts.get(name) ?? this.#add(name, app ?? NO_APP);
    const isFirstLookup = host.state === "new";
    const isExpired = nowMs() >= host.dueMs && host.state === "looked-up";
    if (isFirstLookup || isExpired) {
      const payer = app ?? this.#hostsByApp.payerOf(host) ?? NO_APP;
      this.#scheduler.add(host, payer, isFirstLookup);
    }
    return host.addresses;
  }

  /**
   * Resolves once the first lookup of each name has finished or timed out. Undefined if there is nothing to wait for.
   */
  pendingFirstLookups(names: readonly string[]): Promise<unknown> | undefined {
    const awaited = names.flatMap((name) => this.#hosts.get(name)?.firstWait?.ended ?? []);
    return awaited.length === 0 ? undefined : Promise.all(awaited);
  }

  /** Cancels the lookups that have not started. */
  close(): void {
    for (const host of this.#hosts.values()) this.#scheduler.delete(host);
  }

  #add(name: string, app: string): CachedHost {
    if (this.#hosts.size >= NAMES_MAX) this.#evictOne(app);
    const host: CachedHost = {
      name,
      addresses: NONE,
      state: "new",
      dueMs: 0,
      firstWait: undefined,
      wasSlow: false,
      // The scheduler calls this when it is the name's turn.
      run: async (payer: string): Promise<void> => this.#refreshAddresses(host, payer),
    };
    startFirstWait(host);
    this.#hosts.set(name, host);
    this.#hostsByApp.hold(host, app);
    return host;
  }

  /** Makes room for a name of `app`. An app that already has its fair share loses its own oldest name. */
  #evictOne(app: string): void {
    const [oldestOfApp] = this.#hostsByApp.itemsOf(app);
    const [oldestOverall] = this.#hosts.values();
    const evicted = this.#hostsByApp.itemToEvictFor(app) ?? oldestOfApp ?? oldestOverall;
    if (evicted === undefined) return;
    this.#hosts.delete(evicted.name);
    this.#hostsByApp.delete(evicted);
    this.#scheduler.delete(evicted);
  }

  async #refreshAddresses(host: CachedHost, app: string): Promise<void> {
    const { encode = (ip) => ip, forOthers, onChanged, nowMs, keepMs } = this.#options;
    const beganMs = nowMs();
    host.state = "looking-up";
    try {
      const isUrgent = host.firstWait !== undefined;
      const results = await this.#lookup(host.name, { app, wasSlow: host.wasSlow, isUrgent });
      const resolved = results.map(({ address }) => address);
      const found = forOthers === undefined ? resolved : await forOthers(host.name, resolved);
      // Sort the addresses, so that a resolver that rotates them does not seem to change them.
      const addresses = [...new Set(found.map((address) => encode(address)))].sort().slice(0, ADDRESSES_MAX);
      if (addresses.join() !== host.addresses.join()) {
        host.addresses = addresses;
        this.#edition++;
        onChanged?.(host.name);
      }
    } catch {
      // The last addresses are the best answer while the resolver fails.
    }
    host.wasSlow = nowMs() - beganMs >= WAIT_MS;
    host.dueMs = nowMs() + keepMs;
    host.state = "looked-up";
    host.firstWait?.end();
  }
}

/** Sets `host.firstWait`, which ends by itself after `WAIT_MS`. */
function startFirstWait(host: CachedHost): void {
  let release = (): void => undefined;
  const ended = new Promise<void>((resolve) => (release = resolve));
  const end = (): void => {
    clearTimeout(timer);
    host.firstWait = undefined;
    release();
  };
  const timer = setTimeout(end, WAIT_MS).unref();
  host.firstWait = { ended, end };
}

/** Resolves a name on behalf of another thread's `HostNames`, scheduled together with this thread's own lookups. */
export const lookUpInTurn: Lookup = async (name, { app, wasSlow, isUrgent }) =>
  new Promise((resolve, reject) => {
    const run = async (): Promise<void> => lookup(name, { all: true }).then(resolve, reject);
    SYSTEM_SCHEDULER.add({ wasSlow, run }, app, isUrgent);
  });
