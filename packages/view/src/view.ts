/**
 * The view is an agent's in-memory cache of the apps that clients look up. The first request for an app subscribes to
 * it, after which its changes are pushed to the agent. An app that nobody requests any more is dropped. Every interface
 * formats its responses from the view's `AppSnapshot`, and may cache them while that snapshot is current.
 */
import { AppError, appNameProblem } from "@patina/base";
import type { EndpointRules } from "@patina/endpoints";
import { appNamed, type Location } from "@patina/placement";
import type { Cancel, Clock } from "./clock.js";
import type { ViewConfig } from "./config.js";
import { Entry } from "./entry.js";
import type { AppChangeKind, Need, AppSnapshot, ViewSource } from "./app-snapshot.js";
import { columnsOf, hasColumns } from "./wire/parts.js";

export interface ViewOptions {
  readonly clock: Clock;
  readonly config: ViewConfig;
  readonly source: ViewSource;
}

/** The levels of detail at which an app can be cached, with the highest first. */
const NEEDS: readonly Need[] = ["rows", "endpoints", "own"];
const SWEEP_EVERY_MS = 1000;
/** Only one in this many sweeps checks all apps for idleness. */
const IDLE_EVERY_SWEEPS = 10;
/** A full view drops this share at once, since finding the oldest takes a sort. */
const DROPPED_SHARE = 1 / 8;

export class View {
  readonly #options: ViewOptions;
  readonly #entries: Readonly<Record<Need, Map<string, Entry>>> = {
    own: new Map(),
    endpoints: new Map(),
    rows: new Map(),
  };
  readonly #refresh = (entry: Entry): void => void this.#compose(entry);
  /** Entries of unknown names, without listeners. */
  readonly #unknown = new Set<Entry>();
  /** Watched entries whose snapshots can expire, at which point their listeners have to be notified. */
  readonly #expiring = new Set<Entry>();
  #cancelSweep: Cancel | undefined;
  #size = 0;
  #sweeps = 0;
  #waitingRequests = 0;
  #isInBackground = false;

  constructor(options: ViewOptions) {
    this.#options = options;
    options.source.onChanged((app, kind) =>
      app === undefined ? this.#invalidateUnknown() : this.#onChanged(app, kind),
    );
  }

  /** The number of subscribed apps, including unknown names. */
  get size(): number {
    return this.#size;
  }

  /** The known regions, with their locations. */
  get regions(): ReadonlyMap<string, Location | undefined> {
    return this.#options.source.regions;
  }

  /** The cheapest need that includes every column that these rules read. */
  needFor(rules: EndpointRules): Need {
    return hasColumns(this.#options.source.columns, columnsOf(rules)) ? "endpoints" : "rows";
  }

  /** Whether some region is known to have the app. It does not subscribe to the app. */
  isKnown(app: string): boolean {
    return this.#options.source.isKnown(app);
  }

  /** Whether a caller watches the app, or has asked for it recently. */
  isFollowed(app: string): boolean {
    return this.#needOf(app) !== undefined;
  }

  /** Adds an entry for an app to which the source has already subscribed. Throws like `peek`. */
  adopt(app: string, need: Need): void {
    this.#entryOf(app, need);
  }

  /** The app as it is known now. Throws `bad-request` for a name that no app can have, and `too-many`. */
  peek(app: string, need: Need = "rows"): AppSnapshot {
    const entry = this.#entryOf(app, need);
    const nowMs = this.#options.clock.monotonicMs();
    if (!this.#isInBackground) entry.askedMs = nowMs;
    // `entry.seen` is the entry's cached snapshot.
    const snapshot = entry.seen !== undefined && nowMs < entry.seen.expiresAtMs ? entry.seen : this.#compose(entry);
    // Only the other region can tell whether a machine that moves still counts here.
    const isMoving = need === "own" && Object.keys(snapshot.placement.regions[0]?.moves ?? {}).length > 0;
    return isMoving ? this.peek(app, "endpoints") : snapshot;
  }

  /** Like `peek`, for clients that poll. The snapshot of a large app that changes constantly may be slightly older. */
  poll(app: string, need: Need): AppSnapshot {
    if (this.#isInBackground) return this.peek(app, need);
    const entry = this.#entryOf(app, need);
    const nowMs = this.#options.clock.monotonicMs();
    const pinned = entry.pinned(nowMs);
    if (pinned !== undefined) return pinned;
    const snapshot = this.peek(app, need);
    entry.notePolled(snapshot, nowMs);
    return snapshot;
  }

  /**
   * Runs reads that do not count as requests. Otherwise, refreshing a cache after each change would keep a busy app
   * subscribed for ever, although no client asks for it.
   */
  inBackground<T>(read: () => T): T {
    this.#isInBackground = true;
    try {
      return read();
    } finally {
      this.#isInBackground = false;
    }
  }

  /**
   * Resolves an app's name case-insensitively. If it returns undefined, wait for `settled` with the lower-case name.
   */
  appNamed(name: string, need: Need = "endpoints"): string | undefined {
    const lower = name.toLowerCase();
    const { placement, names, isPending } = this.peek(lower, need);
    const hasLowerCaseApp = placement.regions.length > 0;
    // Without a router, other spellings are unknown, but an app that is subscribed under exactly this name can still be
    // found.
    const isFollowed = (): boolean =>
      this.#needOf(name) !== undefined && this.peek(name, need).placement.regions.length > 0;
    if (name !== lower && placement.result === "unknown" && isFollowed()) return name;
    // An exact match is final even while regions are awaited, because no other spelling could be preferred to it.
    const isSure = !isPending || (hasLowerCaseApp && name === lower) || names?.others?.includes(name) === true;
    return isSure ? appNamed(name, hasLowerCaseApp, names) : undefined;
  }

  /**
   * Calls `done` with the first snapshot that is not waiting for a region, immediately if there is one. Throws like
   * `peek`.
   */
  settled(app: string, done: (snapshot: AppSnapshot) => void, need: Need = "rows"): void {
    const first = this.poll(app, need);
    if (!first.isPending) return done(first);
    const stopWaiting = this.admitWaiting();
    const { clock } = this.#options;
    const waitsFor = need === "own" ? "endpoints" : need;
    let cancel: Cancel | undefined;
    const checkAfter = (ms: number): void => {
      cancel?.();
      cancel = clock.after(ms, check);
    };
    const check = (): void => {
      const snapshot = this.peek(app, waitsFor);
      if (snapshot.isPending) return checkAfter(Math.max(1, snapshot.expiresAtMs - clock.monotonicMs()));
      stopWaiting();
      stopWatching();
      done(snapshot);
    };
    const stopWatching = this.watch(app, () => checkAfter(0), waitsFor);
    checkAfter(Math.max(1, first.expiresAtMs - clock.monotonicMs()));
  }

  /** Counts a waiting request until the returned function is called. Throws `too-many`. */
  admitWaiting(): () => void {
    const { waitingMax } = this.#options.config;
    if (this.#waitingRequests >= waitingMax)
      throw new AppError("too-many", `${waitingMax} resolutions are under way`, { hint: "Ask another agent." });
    this.#waitingRequests++;
    return () => void this.#waitingRequests--;
  }

  /**
   * Keeps the app subscribed until the returned function is called. The listener is called when the last snapshot
   * becomes outdated. It must not read the app synchronously, because the change may be only half applied. Throws like
   * `peek`.
   */
  watch(app: string, listener: () => void, need: Exclude<Need, "own"> = "rows"): () => void {
    const entry = this.#entryOf(app, need);
    // The wrapper lets the same listener be added twice, and removed separately.
    const uniqueListener = (): void => listener();
    (entry.listeners ??= new Set()).add(uniqueListener);
    this.#classify(entry, entry.isKnown);
    return () => {
      entry.listeners?.delete(uniqueListener);
      if (entry.listeners?.size === 0) entry.listeners = undefined;
      entry.askedMs = this.#options.clock.monotonicMs();
      this.#classify(entry, entry.isKnown);
    };
  }

  close(): void {
    this.#cancelSweep?.();
  }

  /** The highest need for which the app has an entry, or undefined if it is not subscribed. */
  #needOf(app: string): Need | undefined {
    return NEEDS.find((need) => this.#entries[need].has(app));
  }

  *#allEntries(): Iterable<Entry> {
    for (const need of NEEDS) yield* this.#entries[need].values();
  }

  /** Returns the app's entry for this need. If there is none, it creates the entry and subscribes to the app. */
  #entryOf(app: string, need: Need): Entry {
    const known = this.#entries[need].get(app);
    if (known !== undefined) return known;
    const { clock, source } = this.#options;
    if (this.#needOf(app) === undefined) this.#makeRoomFor(app);
    const entry = new Entry(app, need, clock.monotonicMs(), this.#refresh);
    this.#entries[need].set(app, entry);
    source.want(app, this.#needOf(app));
    this.#classify(entry, source.isKnown(app));
    this.#cancelSweep ??= clock.after(SWEEP_EVERY_MS, () => this.#sweep());
    return entry;
  }

  /** Validates a new app's name, and counts the app in `#size`. A full view drops unknown names first. */
  #makeRoomFor(app: string): void {
    const { config } = this.#options;
    const problem = appNameProblem(app);
    if (problem !== undefined) throw new AppError("bad-request", `no app has this name: ${problem}`);
    if (this.#unknown.size >= config.unknownNamesMax) this.#dropOldest(this.#unknown);
    if (this.#size >= config.appsMax && this.#unknown.size > 0) this.#dropOldest(this.#unknown);
    // An app frees its place only once its entries for all needs have been dropped.
    for (let left = NEEDS.length; left > 0 && this.#size >= config.appsMax; left--)
      this.#dropOldest(this.#allEntries());
    if (this.#size >= config.appsMax)
      throw new AppError("too-many", `${config.appsMax} apps are watched here`, { hint: "Ask another agent." });
    this.#size++;
  }

  #compose(entry: Entry): AppSnapshot {
    const { clock, source } = this.#options;
    const snapshot = entry.compose(source, clock.monotonicMs());
    this.#classify(entry, snapshot.placement.regions.length > 0 || source.isKnown(entry.app));
    return snapshot;
  }

  /** Adds the entry to `#unknown` and `#expiring`, or removes it, according to its present state. */
  #classify(entry: Entry, isKnown: boolean): void {
    entry.isKnown = isKnown;
    if (isKnown || entry.listeners !== undefined) this.#unknown.delete(entry);
    else this.#unknown.add(entry);
    if (entry.listeners !== undefined && entry.seen?.expiresAtMs !== Infinity) this.#expiring.add(entry);
    else this.#expiring.delete(entry);
  }

  #onChanged(app: string, kind?: AppChangeKind): void {
    for (const need of NEEDS) {
      const entry = this.#entries[need].get(app);
      if (entry?.isKnown === false && this.#options.source.isKnown(app)) this.#classify(entry, true);
      entry?.invalidate(this.#options.clock.monotonicMs(), kind);
    }
  }

  #invalidateUnknown(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const entry of this.#allEntries())
      if (!entry.isKnown || entry.seen?.hasPartialMap === true || entry.seen?.placement.regions.length === 0)
        entry.invalidate(nowMs);
  }

  #sweep(): void {
    const { clock, config, source } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const entry of this.#expiring) if (nowMs >= (entry.seen?.expiresAtMs ?? Infinity)) entry.invalidate(nowMs);
    if (source.machines > config.machinesMax) this.#dropOldest(this.#allEntries());
    for (const entry of ++this.#sweeps % IDLE_EVERY_SWEEPS === 0 ? this.#allEntries() : []) {
      const isIdle = nowMs - entry.askedMs > (entry.isKnown ? config.idleMs : config.unknownIdleMs);
      // An idle app stays if its machines could not be fetched again, because their sender is unreachable.
      if (isIdle && entry.listeners === undefined && !source.isLastKnown(entry.app)) this.#drop(entry);
    }
    this.#cancelSweep = this.#size === 0 ? undefined : clock.after(SWEEP_EVERY_MS, () => this.#sweep());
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
    const remainingNeed = this.#needOf(app);
    if (remainingNeed === undefined) this.#size--;
    this.#options.source.want(app, remainingNeed);
  }
}
