/**
 * Computes how far out of date the apps in an agent's cache may be. The cache, `Mirror`, extends this class.
 *
 * Another agent (the primary) pushes the apps' changes, and reports its lag in response to each ping. Say that a ping
 * was sent at time 1000. The response can report three kinds of lag:
 *
 *   lag_ms: 20              the cache is current up to 980,
 *   late: [["shop", 300]]   but the app `shop` only up to 1000 - 300 = 700,
 *   slow: [["syd", 50]]     and data from the region syd only up to 980 - 50 = 930.
 */
import type { AgentStatus } from "../wire/messages.js";
import { ReportedLags } from "./reported-lags.js";
import type { Resumption } from "./resumption.js";

export interface EntryAge {
  /** The app's cached state. Undefined until it first arrives. */
  readonly part: unknown;
  /** The time up to which the app is current, if its updates have stopped. */
  staleSinceMs: number | undefined;
  /** The time up to which the app is current, if its updates still arrive but are `late`. */
  lateSinceMs: number | undefined;
}

export abstract class MirrorAges {
  /** The primary has sent every change up to this time. */
  currentAtMs = -Infinity;
  protected abstract readonly entries: ReadonlyMap<string, EntryAge>;
  /**
   * Tracks a failover, in which every app is requested again from a new primary. `inFlight` has the requested apps that
   * have yet to arrive. `hasOnlyStragglers` means that all apps have arrived, or all but a few.
   */
  protected abstract readonly resumption: Resumption;
  /** The late apps and slow regions in the last response. */
  readonly #lags = new ReportedLags();

  /** `sentMs` is when the ping was sent. */
  recordPingResponse(sentMs: number, { lag_ms: lagMs, late = [], slow }: AgentStatus): void {
    const confirmedAtMs = sentMs - lagMs;
    this.currentAtMs = Math.max(this.currentAtMs, confirmedAtMs);
    // The second argument is normally 0. If an earlier ping has confirmed a later time, the cache stays at that time,
    // and the slow regions are that much further behind the cache.
    this.#lags.replaceSlowRegions(slow, this.currentAtMs - confirmedAtMs);
    // Set `lateSinceMs` in the entries of late apps, and clear it for the apps that have caught up.
    this.#lags.replaceLateApps(late, sentMs, this.entries);
  }

  /** Records that an app's updates have stopped. The app then keeps ageing, whatever later pings report. */
  protected markStale(entry: EntryAge): void {
    if (entry.part !== undefined) entry.staleSinceMs = this.currentAtOf(entry);
  }

  /** The time up to which an entry is current. */
  currentAtOf({ staleSinceMs, lateSinceMs }: Readonly<EntryAge>): number {
    return staleSinceMs ?? lateSinceMs ?? this.currentAtMs;
  }

  /** The most by which the entry can be out of date. */
  ageMs(entry: Readonly<EntryAge>, nowMs: number): number {
    return Math.max(1, Math.ceil(nowMs - this.currentAtOf(entry)));
  }

  /** Returns a slow region's extra lag, which callers add to `ageMs`. It is 0 for other regions. */
  extraLagMs(region: string): number {
    return this.#lags.extraMsByRegion?.get(region) ?? 0;
  }

  /** The time up to which all apps except `lateApps` are current. */
  get allCurrentAtMs(): number {
    // A few large apps that are slow to arrive must not make the whole cache look old, so they count as `lateApps`.
    if (this.resumption.hasOnlyStragglers) return this.currentAtMs;
    // Earlier in a failover, the cache is current only up to the last time that the old primary confirmed.
    return this.resumption.interruptedAtMs ?? this.currentAtMs;
  }

  /** The apps that are older than the rest: the stragglers, and those that the primary reports as late. */
  lateApps(): (readonly [app: string, currentAtMs: number])[] {
    const stragglers = this.resumption.hasOnlyStragglers ? this.resumption.inFlight : [];
    return [...new Set([...this.#lags.lateApps, ...stragglers])].flatMap((app) => {
      const entry = this.entries.get(app);
      return entry?.part === undefined ? [] : [[app, this.currentAtOf(entry)] as const];
    });
  }
}
