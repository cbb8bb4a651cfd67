/**
 * Computes how far out of date the apps in an agent's cache may be. The cache, `Mirror`, extends this class.
 *
 * Another agent (the primary) pushes the apps' changes, and responds to each ping with a status such as: "You have all
 * changes up to 20 ms ago, except that the app `shop` is 300 ms `late`, and the `slow` region syd lags by 50 ms more."
 */
import type { AgentStatus } from "../wire/messages.js";
import { ReportedLags } from "./reported-lags.js";
import type { Resumption } from "./resumption.js";

export interface EntryAge {
  /** The app's cached state. Undefined until it first arrives. */
  readonly part: unknown;
  /** Set if the app's updates have stopped altogether: the time up to which it is current. */
  staleSinceMs: number | undefined;
  /** Set if the app's updates still arrive, but are reported as late: the time up to which it is current. */
  lateSinceMs: number | undefined;
}

export abstract class MirrorAges {
  /** The primary has sent every change up to this time. */
  currentAtMs = -Infinity;
  protected abstract readonly entries: ReadonlyMap<string, EntryAge>;
  /** If the primary is lost, all apps are requested again from a new one. This tracks their arrival. */
  protected abstract readonly resumption: Resumption;
  /** The late apps and slow regions in the last response. */
  readonly #lags = new ReportedLags();

  /** Handles a ping's response. If a ping sent at 1000 ms reports a lag of 20 ms, the cache is current up to 980 ms. */
  confirm(sentMs: number, { lag_ms: lagMs, late = [], slow }: AgentStatus): void {
    const confirmedAtMs = sentMs - lagMs;
    this.currentAtMs = Math.max(this.currentAtMs, confirmedAtMs);
    // syd is current up to 930, which is stored as "50 ms before `currentAtMs`". The second argument is normally 0. If
    // an earlier ping has already raised `currentAtMs` to 990, it adds 10 ms to the 50, so that syd stays at 930.
    this.#lags.replaceSlowRegions(slow, this.currentAtMs - confirmedAtMs);
    // This updates the entries: an app that is 300 ms late gets `lateSinceMs` 700, and one that has caught up loses it.
    this.#lags.replaceLateApps(late, sentMs, this.entries);
  }

  /** Call it when an app's updates stop. Later pings then no longer confirm its cached state. */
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

  /** What to add to `ageMs` for a region whose changes the primary reports as slower than the rest. */
  slowerMs(region: string): number {
    return this.#lags.extraMsByRegion?.get(region) ?? 0;
  }

  /** The time up to which all apps except `lateApps` are current. */
  get allCurrentAtMs(): number {
    // After a change of primary, the apps arrive again one by one. Once at most a few "stragglers" are outstanding,
    // which is also the normal state, `lateApps` lists them, and the rest of the cache is current.
    if (this.resumption.hasOnlyStragglers) return this.currentAtMs;
    // Until then, the whole cache counts as current only up to the last time that the lost primary confirmed.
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
