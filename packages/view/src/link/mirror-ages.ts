/**
 * The part of `Mirror`, a cache of apps, that says how far out of date they may be. Another agent (the primary) pushes
 * the apps' changes, and its responses to pings confirm up to which time it has pushed everything. Most apps share
 * that time. An app has an earlier one if its updates have stopped (stale), or arrive more slowly than the rest (late).
 */
import type { AgentStatus } from "../wire/messages.js";
import { ReportedLags } from "./reported-lags.js";
import type { Resumption } from "./resumption.js";

export interface EntryAge {
  /** The app's cached state. Undefined until it first arrives. */
  readonly part: unknown;
  /** Set while the app gets no updates: the time up to which it is current. */
  staleSinceMs: number | undefined;
  /** Set while the primary reports the app as late: the time up to which it is current. */
  lateSinceMs: number | undefined;
}

export abstract class MirrorAges {
  /** The primary has sent every change up to this time. */
  currentAtMs = -Infinity;
  protected abstract readonly entries: ReadonlyMap<string, EntryAge>;
  /** After a switch to a new primary, it tracks the apps that have yet to arrive from there. */
  protected abstract readonly resumption: Resumption;
  readonly #lags = new ReportedLags();

  /** Handles a ping's response. If a ping sent at 1000 ms reports a lag of 20 ms, the cache is current up to 980 ms. */
  confirm(sentMs: number, { lag_ms: lagMs, late = [], slow }: AgentStatus): void {
    const confirmedAtMs = sentMs - lagMs;
    this.currentAtMs = Math.max(this.currentAtMs, confirmedAtMs);
    this.#lags.replaceSlowRegions(slow, this.currentAtMs - confirmedAtMs);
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
    // After a switch of primary, the whole cache counts as old until only a few apps (stragglers) have yet to arrive.
    if (this.resumption.hasOnlyStragglers) return this.currentAtMs;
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
