/**
 * Addresses of machines that are registered by host name, from this host's own resolver. Answers use what is known, and a name that
 * is in use is looked up again in the background. It keeps its last addresses while the resolver fails.
 */
import { lookup } from "node:dns/promises";
import { Shares } from "@patina/base";
import { type Job, LookupTurns } from "./lookup-turns.js";
import type { ForOthers } from "./own-name.js";

/** Whose turn a lookup takes. */
export interface LookupTurn {
  readonly app: string;
  readonly wasSlow: boolean;
  readonly isUrgent: boolean;
}

export type Lookup = (name: string, turn: LookupTurn) => Promise<readonly { readonly address: string }[]>;

/** Names that are remembered, and so also names that wait for a lookup. Beyond this, the app with the most loses its oldest. */
const NAMES_MAX = 50_000;
/** How long answers wait for a new name. After that they leave it out until it has an address, and its lookup counts as slow. */
const WAIT_MS = 1000;
const ADDRESSES_MAX = 16;
const NONE: readonly string[] = [];
/** All features of a process share the system's resolver. */
const SYSTEM_TURNS = new LookupTurns();

interface Known extends Job {
  readonly name: string;
  addresses: readonly string[];
  wasSlow: boolean;
  /** Infinite while a lookup runs. */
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
  readonly forOthers?: ForOthers | undefined;
}

/** Looks a name up for the `HostNames` of another thread, in turn with this thread's own lookups. */
export const lookUpInTurn: Lookup = async (name, { app, wasSlow, isUrgent }) =>
  new Promise((resolve, reject) => {
    const run = async (): Promise<void> => lookup(name, { all: true }).then(resolve, reject);
    SYSTEM_TURNS.add({ wasSlow, run }, app, isUrgent);
  });

export class HostNames {
  readonly #options: HostNamesOptions;
  readonly #lookup: Lookup;
  readonly #known = new Map<string, Known>();
  readonly #shares = new Shares<Known>();
  readonly #turns: LookupTurns;
  #edition = 0;

  constructor(options: HostNamesOptions) {
    this.#options = options;
    this.#lookup = options.lookup ?? (async (name) => lookup(name, { all: true }));
    this.#turns = options.lookup === undefined ? SYSTEM_TURNS : new LookupTurns();
  }

  /** Grows whenever the addresses of a name change. */
  get edition(): number {
    return this.#edition;
  }

  /** Whether a machine with this name has been in an answer. */
  has(name: string): boolean {
    return this.#known.has(name);
  }

  /** The same list until the addresses change. Starts a lookup if one is due, in the turn of `app`, or else of the name's first app. */
  addressesOf(name: string, app?: string): readonly string[] {
    const { domain, nowMs } = this.#options;
    if (domain !== undefined && (name === domain || name.endsWith(`.${domain}`))) return NONE;
    const known = this.#known.get(name) ?? this.#add(name, app ?? "");
    if (nowMs() >= known.dueMs)
      this.#turns.add(known, app ?? this.#shares.payerOf(known) ?? "", known.dueMs === -Infinity);
    return known.addresses;
  }

  /** Resolves once each of the names has had its first lookup, or its time. Undefined if that is so already. */
  firstLookups(names: readonly string[]): Promise<unknown> | undefined {
    const awaited = names.flatMap((name) => this.#known.get(name)?.first?.over ?? []);
    return awaited.length === 0 ? undefined : Promise.all(awaited);
  }

  /** Lookups that have not begun are given up. */
  close(): void {
    for (const known of this.#known.values()) this.#turns.delete(known);
  }

  #forgetOne(app: string): void {
    const [[own], [oldest]] = [this.#shares.itemsOf(app), this.#known.values()];
    const loser = this.#shares.loserFor(app) ?? own ?? oldest;
    if (loser === undefined) return;
    this.#known.delete(loser.name);
    this.#shares.delete(loser);
    this.#turns.delete(loser);
  }

  #add(name: string, app: string): Known {
    if (this.#known.size >= NAMES_MAX) this.#forgetOne(app);
    const run = async (payer: string): Promise<void> => this.#look(known, payer);
    const known: Known = { name, addresses: NONE, dueMs: -Infinity, first: undefined, wasSlow: false, run };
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

  async #look(known: Known, app: string): Promise<void> {
    const { encode = (ip) => ip, forOthers, onChanged, nowMs, keepMs } = this.#options;
    const beganMs = nowMs();
    known.dueMs = Infinity;
    try {
      const resolved = (
        await this.#lookup(known.name, { app, wasSlow: known.wasSlow, isUrgent: known.first !== undefined })
      ).map(({ address }) => address);
      const found = forOthers === undefined ? resolved : await forOthers(known.name, resolved);
      // Resolvers rotate their answers. That is no change.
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
