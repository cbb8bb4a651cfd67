/**
 * What this agent knows of the apps that it is asked for. The first question makes it follow an app, changes arrive by themselves, and
 * an app that nobody asks for is dropped. Every interface formats a `Seen`, and may keep its bytes while that is current.
 */
import { AppError, appNameProblem } from "@patina/base";
import { appNamed, type Location, type Placement, type Spellings } from "@patina/placement";
import type { Cancel, Clock } from "./clock.js";
import type { ViewConfig } from "./config.js";

/** An app at one moment. */
export interface Composed {
  /** The nearest region first. Its ages are those of that moment; a region that sends its changes has the age 0. */
  readonly placement: Placement;
  /** A region or a router has not told its first word yet, and may still do so. */
  readonly isPending: boolean;
  /** This agent's map is not whole. */
  readonly isBlind: boolean;
  /** Only for a name in lower case. */
  readonly names: Spellings | undefined;
  /** When it changes by time alone. */
  readonly expiresAtMs: number;
  /** How old its oldest part may be by now, of all regions or of these. */
  readonly ageMs: (nowMs: number, regions?: readonly string[]) => number;
}

/** A router's regions, or a worker's own region and its routers. */
export interface ViewSource {
  /** Follows whatever the app needs. */
  compose(app: string): Composed;
  drop(app: string): void;
  /** Whether some region is known to have the app. It has to be cheap. */
  isKnown(app: string): boolean;
  /** Whether the app's machines could not be fetched again, since their sender is silent. */
  isLastKnown(app: string): boolean;
  /** Of all followed apps. */
  readonly machines: number;
  /** The same object until a region comes or goes. */
  readonly regions: ReadonlyMap<string, Location | undefined>;
  /** The listener is called with an app that may have changed, or with undefined for all unknown names. */
  onChanged(listener: (app: string | undefined) => void): void;
}

interface Entry {
  readonly app: string;
  seen: Seen | undefined;
  askedMs: number;
  /** An entry with listeners is never dropped. */
  listeners: Set<() => void> | undefined;
  isKnown: boolean;
  /** It has had an answer. From then on, an app with endpoints no longer waits for a further region. */
  hasSettled: boolean;
}

export class Seen implements Composed {
  readonly placement: Placement;
  /** Callers should wait for `View.settled`. */
  readonly isPending: boolean;
  readonly isBlind: boolean;
  readonly names: Spellings | undefined;
  readonly expiresAtMs: number;
  readonly ageMs: Composed["ageMs"];
  readonly madeMs: number;
  readonly #entry: Entry;

  constructor(entry: Entry, composed: Composed, nowMs: number) {
    const { placement } = composed;
    this.#entry = entry;
    this.placement = placement;
    this.isPending = composed.isPending && !(entry.hasSettled && (placement.endpoints?.length ?? 0) > 0);
    this.isBlind = composed.isBlind;
    this.names = composed.names;
    this.expiresAtMs = composed.expiresAtMs;
    this.ageMs = composed.ageMs;
    this.madeMs = nowMs;
  }

  /** Whether nothing has changed since. The call counts as a question, so the app stays followed. */
  isCurrent(nowMs: number): boolean {
    this.#entry.askedMs = nowMs;
    return this.#entry.seen === this && nowMs < this.expiresAtMs;
  }
}

export interface ViewOptions {
  readonly clock: Clock;
  readonly config: ViewConfig;
  readonly source: ViewSource;
}

const SWEEP_EVERY_MS = 1000;
/** Only so many sweeps look at every app. */
const IDLE_EVERY_SWEEPS = 10;
/** A full view drops this share at once, since finding the oldest takes a sort. */
const DROPPED_SHARE = 1 / 8;

export class View {
  readonly #options: ViewOptions;
  readonly #entries = new Map<string, Entry>();
  /** Entries of unknown names, without listeners. */
  readonly #unknown = new Set<Entry>();
  /** Entries whose listeners have to be told when their time has come. */
  readonly #expiring = new Set<Entry>();
  #cancelSweep: Cancel | undefined;
  #sweeps = 0;
  #waiting = 0;

  constructor(options: ViewOptions) {
    this.#options = options;
    options.source.onChanged((app) => (app === undefined ? this.#outdateUnknown() : this.#onChanged(app)));
  }

  /** Followed apps and names. */
  get size(): number {
    return this.#entries.size;
  }

  /** The known regions, with their locations. */
  get regions(): ReadonlyMap<string, Location | undefined> {
    return this.#options.source.regions;
  }

  /** Takes an app that the source follows already. Throws like `peek`. */
  adopt(app: string): void {
    this.#entryOf(app);
  }

  /** The app as it is known now. Throws `bad-request` for a name that no app can have, and `too-many`. */
  peek(app: string): Seen {
    const entry = this.#entryOf(app);
    const nowMs = this.#options.clock.monotonicMs();
    entry.askedMs = nowMs;
    if (entry.seen !== undefined && nowMs < entry.seen.expiresAtMs) return entry.seen;
    const seen = (entry.seen = new Seen(entry, this.#options.source.compose(app), nowMs));
    entry.hasSettled ||= !seen.isPending;
    this.#classify(entry, seen.placement.regions.length > 0 || this.#options.source.isKnown(app));
    return seen;
  }

  /** The app for a caller that ignores case. Undefined until `settled` is done with the name in lower case. */
  appNamed(name: string): string | undefined {
    const lower = name.toLowerCase();
    const { placement, names, isPending } = this.peek(lower);
    const hasLower = placement.regions.length > 0;
    // Without routers no spellings arrive, but an app that is followed under exactly this name is known.
    const isFollowed = (): boolean => this.#entries.has(name) && this.peek(name).placement.regions.length > 0;
    if (name !== lower && placement.result === "unknown" && isFollowed()) return name;
    const isSure = !isPending || (hasLower && name === lower) || names?.others?.includes(name) === true;
    return isSure ? appNamed(name, hasLower, names) : undefined;
  }

  /** Calls `done` with the first state that is worth an answer, at once if there is one. Throws like `peek`. */
  settled(app: string, done: (seen: Seen) => void): void {
    const first = this.peek(app);
    if (!first.isPending) return done(first);
    const leave = this.admitWaiting();
    const { clock } = this.#options;
    let cancel: Cancel | undefined;
    const lookAfter = (ms: number): void => {
      cancel?.();
      cancel = clock.after(ms, look);
    };
    const look = (): void => {
      const seen = this.peek(app);
      if (seen.isPending) return lookAfter(Math.max(1, seen.expiresAtMs - clock.monotonicMs()));
      leave();
      stop();
      done(seen);
    };
    const stop = this.watch(app, () => lookAfter(0));
    lookAfter(Math.max(1, first.expiresAtMs - clock.monotonicMs()));
  }

  /** Counts a question that waits, until the result is called. Throws `too-many`. */
  admitWaiting(): () => void {
    const { waitingMax } = this.#options.config;
    if (this.#waiting >= waitingMax)
      throw new AppError("too-many", `${waitingMax} resolutions are under way`, { hint: "Ask another agent." });
    this.#waiting++;
    return () => void this.#waiting--;
  }

  /**
   * Keeps the app followed until the result is called. The listener learns that the last `Seen` is outdated. It must not ask at once,
   * since the change may be half applied. Throws like `peek`.
   */
  watch(app: string, listener: () => void): () => void {
    const entry = this.#entryOf(app);
    const own = (): void => listener();
    (entry.listeners ??= new Set()).add(own);
    this.#classify(entry, entry.isKnown);
    return () => {
      entry.listeners?.delete(own);
      if (entry.listeners?.size === 0) entry.listeners = undefined;
      entry.askedMs = this.#options.clock.monotonicMs();
      this.#classify(entry, entry.isKnown);
    };
  }

  close(): void {
    this.#cancelSweep?.();
  }

  #entryOf(app: string): Entry {
    const known = this.#entries.get(app);
    if (known !== undefined) return known;
    const { clock, config, source } = this.#options;
    const problem = appNameProblem(app);
    if (problem !== undefined) throw new AppError("bad-request", `no app has this name: ${problem}`);
    if (this.#unknown.size >= config.unknownNamesMax) this.#dropOldest(this.#unknown);
    if (this.#entries.size >= config.appsMax)
      this.#dropOldest(this.#unknown.size > 0 ? this.#unknown : this.#entries.values());
    if (this.#entries.size >= config.appsMax)
      throw new AppError("too-many", `${config.appsMax} apps are watched here`, { hint: "Ask another agent." });
    const askedMs = clock.monotonicMs();
    const entry: Entry = { app, seen: undefined, askedMs, listeners: undefined, isKnown: false, hasSettled: false };
    this.#entries.set(app, entry);
    this.#classify(entry, source.isKnown(app));
    this.#cancelSweep ??= clock.after(SWEEP_EVERY_MS, () => this.#sweep());
    return entry;
  }

  #classify(entry: Entry, isKnown: boolean): void {
    entry.isKnown = isKnown;
    if (isKnown || entry.listeners !== undefined) this.#unknown.delete(entry);
    else this.#unknown.add(entry);
    if (entry.listeners !== undefined && entry.seen?.expiresAtMs !== Infinity) this.#expiring.add(entry);
    else this.#expiring.delete(entry);
  }

  #onChanged(app: string): void {
    const entry = this.#entries.get(app);
    if (entry === undefined) return;
    if (!entry.isKnown && this.#options.source.isKnown(app)) this.#classify(entry, true);
    this.#outdate(entry);
  }

  #outdateUnknown(): void {
    for (const entry of this.#entries.values())
      if (!entry.isKnown || entry.seen?.isBlind === true || entry.seen?.placement.regions.length === 0)
        this.#outdate(entry);
  }

  #outdate(entry: Entry): void {
    if (entry.seen === undefined) return;
    entry.seen = undefined;
    for (const listener of entry.listeners ?? []) listener();
  }

  #sweep(): void {
    const { clock, config, source } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const entry of this.#expiring) if (nowMs >= (entry.seen?.expiresAtMs ?? Infinity)) this.#outdate(entry);
    if (source.machines > config.machinesMax) this.#dropOldest(this.#entries.values());
    for (const entry of ++this.#sweeps % IDLE_EVERY_SWEEPS === 0 ? this.#entries.values() : []) {
      const isIdle = nowMs - entry.askedMs > (entry.isKnown ? config.idleMs : config.unknownIdleMs);
      if (isIdle && entry.listeners === undefined && !source.isLastKnown(entry.app)) this.#drop(entry);
    }
    this.#cancelSweep = this.#entries.size === 0 ? undefined : clock.after(SWEEP_EVERY_MS, () => this.#sweep());
  }

  #dropOldest(entries: Iterable<Entry>): void {
    const free = [...entries].filter(({ listeners }) => listeners === undefined).sort((a, b) => a.askedMs - b.askedMs);
    for (const entry of free.slice(0, Math.ceil(free.length * DROPPED_SHARE))) this.#drop(entry);
  }

  #drop(entry: Entry): void {
    entry.seen = undefined;
    this.#entries.delete(entry.app);
    this.#unknown.delete(entry);
    this.#options.source.drop(entry.app);
  }
}
