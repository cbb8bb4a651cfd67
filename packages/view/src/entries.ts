/**
 * Stores the entries of the view, an agent's in-memory cache of apps, and keeps that cache within its limits. An app
 * has one entry for each level of detail at which it is requested, which is called the entry's `need`. Adding or
 * dropping an entry tells the `source`, which fetches the apps, how much of the app to subscribe to.
 *
 * An entry is dropped when it is idle and could be fetched again, or when the view is full and it is among the least
 * recently requested. An entry with listeners (a watched entry) is never dropped. Names that no region is known to
 * have, such as typing errors, have a separate limit, and are dropped first to make room for a new app.
 */
import { AppError, appNameProblem } from "@patina/base";
import type { Cancel, Clock } from "./clock.ts";
import type { ViewConfig } from "./config.ts";
import { Entry } from "./entry.ts";
import type { AppChangeKind, DetailLevel, AppSnapshot, ViewSource } from "./app-snapshot.ts";

export interface ViewOptions {
  readonly clock: Clock;
  readonly config: ViewConfig;
  readonly source: ViewSource;
}

/** The levels of detail, highest first: whole rows, the endpoints in all regions, and those in this region only. */
const NEEDS: readonly DetailLevel[] = ["rows", "endpoints", "own"];
const SWEEP_EVERY_MS = 1000;
/** Only one in this many sweeps checks all apps for idleness. */
const IDLE_EVERY_SWEEPS = 10;
/** A full view drops this share at once, since finding the oldest takes a sort. */
const DROPPED_SHARE = 1 / 8;

export class Entries {
  readonly #options: ViewOptions;
  readonly #entries: Readonly<Record<DetailLevel, Map<string, Entry>>> = {
    own: new Map(),
    endpoints: new Map(),
    rows: new Map(),
  };
  readonly #refresh = (entry: Entry): void => void this.buildSnapshot(entry);
  /** Entries of unknown names, without listeners. */
  readonly #unknown = new Set<Entry>();
  /** Watched entries whose snapshots can expire, at which point their listeners have to be notified. */
  readonly #expiring = new Set<Entry>();
  #cancelSweep: Cancel | undefined;
  #appCount = 0;
  #sweeps = 0;

  constructor(options: ViewOptions) {
    this.#options = options;
    options.source.onChanged((app, kind) =>
      app === undefined ? this.#onIndexReliabilityChanged() : this.#onChanged(app, kind),
    );
  }

  /** The number of subscribed apps, including unknown names. */
  get size(): number {
    return this.#appCount;
  }

  /** The highest need for which the app has an entry, or undefined if it is not subscribed. */
  highestNeed(app: string): DetailLevel | undefined {
    return NEEDS.find((need) => this.#entries[need].has(app));
  }

  /** Returns the app's entry for this need. If there is none, it creates the entry and subscribes to the app. */
  getOrAdd(app: string, need: DetailLevel): Entry {
    const existing = this.#entries[need].get(app);
    if (existing !== undefined) return existing;
    const { clock, source } = this.#options;
    if (this.highestNeed(app) === undefined) this.#admitNewApp(app);
    const entry = new Entry(app, need, clock.monotonicMs(), this.#refresh);
    this.#entries[need].set(app, entry);
    source.setSubscription(app, this.highestNeed(app));
    this.#updateTrackingSets(entry, source.isKnown(app));
    this.#cancelSweep ??= clock.after(SWEEP_EVERY_MS, () => this.#sweep());
    return entry;
  }

  buildSnapshot(entry: Entry): AppSnapshot {
    const { clock, source } = this.#options;
    const snapshot = entry.compose(source, clock.monotonicMs());
    this.#updateTrackingSets(entry, snapshot.placement.regions.length > 0 || source.isKnown(entry.app));
    return snapshot;
  }

  /** Returns a function that removes the listener, and restarts the entry's idle time. */
  addListener(entry: Entry, listener: () => void): () => void {
    // The wrapper lets the same listener be added twice, and removed separately.
    const uniqueListener = (): void => listener();
    entry.listeners ??= new Set();
    entry.listeners.add(uniqueListener);
    this.#updateTrackingSets(entry, entry.isKnown);
    return () => {
      entry.listeners?.delete(uniqueListener);
      if (entry.listeners?.size === 0) entry.listeners = undefined;
      entry.askedMs = this.#options.clock.monotonicMs();
      this.#updateTrackingSets(entry, entry.isKnown);
    };
  }

  close(): void {
    this.#cancelSweep?.();
    this.#cancelSweep = () => undefined; // Keeps a late request from starting the sweeps again.
  }

  /** Validates a new app's name, and counts the app in `#appCount`. A full view drops unknown names first. */
  #admitNewApp(app: string): void {
    const { config } = this.#options;
    const problem = appNameProblem(app);
    if (problem !== undefined) throw new AppError("bad-request", `no app has this name: ${problem}`);
    if (this.#unknown.size >= config.unknownNamesMax) this.#dropOldest(this.#unknown);
    if (this.#appCount >= config.appsMax && this.#unknown.size > 0) this.#dropOldest(this.#unknown);
    // This may take one round per level of detail, because an app counts until its last entry has been dropped.
    for (let left = NEEDS.length; left > 0 && this.#appCount >= config.appsMax; left--)
      this.#dropOldest(this.#allEntries());
    if (this.#appCount >= config.appsMax)
      throw new AppError("too-many", `${config.appsMax} apps are watched here`, { hint: "Ask another agent." });
    this.#appCount++;
  }

  /** Adds the entry to `#unknown` and `#expiring`, or removes it, according to its present state. */
  #updateTrackingSets(entry: Entry, isKnown: boolean): void {
    entry.isKnown = isKnown;
    const isWatched = entry.listeners !== undefined;
    const mayExpire = entry.snapshot?.expiresAtMs !== Infinity;
    if (!isKnown && !isWatched) this.#unknown.add(entry);
    else this.#unknown.delete(entry);
    if (isWatched && mayExpire) this.#expiring.add(entry);
    else this.#expiring.delete(entry);
  }

  #onChanged(app: string, kind?: AppChangeKind): void {
    for (const need of NEEDS) {
      const entry = this.#entries[need].get(app);
      if (entry?.isKnown === false && this.#options.source.isKnown(app)) this.#updateTrackingSets(entry, true);
      entry?.invalidate(this.#options.clock.monotonicMs(), kind);
    }
  }

  /**
   * Runs when the source's index of which regions run each app has become more or less reliable. That can change the
   * answer for any app that was found in no region, or was looked up while the index was incomplete (`hasPartialMap`).
   */
  #onIndexReliabilityChanged(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const entry of this.#allEntries()) {
      const { isKnown, snapshot } = entry;
      const mayLackRegions = snapshot?.hasPartialMap === true || snapshot?.placement.regions.length === 0;
      if (!isKnown || mayLackRegions) entry.invalidate(nowMs);
    }
  }

  /** Runs every second while the view has any entry. */
  #sweep(): void {
    const { clock, config, source } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const entry of this.#expiring)
      if (entry.snapshot !== undefined && nowMs >= entry.snapshot.expiresAtMs) entry.invalidate(nowMs);
    if (source.machines > config.machinesMax) this.#dropOldest(this.#allEntries());
    this.#sweeps++;
    if (this.#sweeps % IDLE_EVERY_SWEEPS === 0) this.#dropIdle(nowMs);
    this.#cancelSweep = this.#appCount === 0 ? undefined : clock.after(SWEEP_EVERY_MS, () => this.#sweep());
  }

  #dropIdle(nowMs: number): void {
    const { config, source } = this.#options;
    for (const entry of this.#allEntries()) {
      if (entry.listeners !== undefined) continue;
      const isIdle = nowMs - entry.askedMs > (entry.isKnown ? config.idleMs : config.unknownIdleMs);
      // An idle app stays if its machines could not be fetched again, because their sender is unreachable.
      if (isIdle && !source.isIrreplaceable(entry.app)) this.#drop(entry);
    }
  }

  #dropOldest(entries: Iterable<Entry>): void {
    const unwatched = [...entries]
      .filter(({ listeners }) => listeners === undefined)
      .sort((a, b) => a.askedMs - b.askedMs);
    for (const entry of unwatched.slice(0, Math.ceil(unwatched.length * DROPPED_SHARE))) this.#drop(entry);
  }

  #drop(entry: Entry): void {
    const { app, need } = entry;
    entry.end();
    this.#entries[need].delete(app);
    this.#unknown.delete(entry);
    const remainingNeed = this.highestNeed(app);
    if (remainingNeed === undefined) this.#appCount--;
    this.#options.source.setSubscription(app, remainingNeed);
  }

  *#allEntries(): Iterable<Entry> {
    for (const need of NEEDS) yield* this.#entries[need].values();
  }
}
