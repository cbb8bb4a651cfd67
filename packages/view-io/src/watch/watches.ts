/**
 * Manages this agent's watches, which stream an app's changes to clients. Clients that watch the same app with the same
 * filters (a "question") share one history of events. After the last client leaves, the watch lingers for a while, so
 * that the client can resume. The limits are shared fairly: when the agent is full, the caller with the most watches
 * loses one to make room.
 */
import { AppError, asAppError, FairShares } from "@patina/base";
import type { Viewpoint } from "@patina/placement";
import { monotonicMs, newCounter } from "@patina/system";
import {
  aged,
  AppWatch,
  defaultWatchConfig,
  ThrottledApps,
  type AppSnapshot,
  type View,
  type WatchLine,
} from "@patina/view";
import type { WatchQuestion } from "../list-question.js";
import { settled } from "../settled.js";
import { systemClock } from "../system-clock.js";

export const defaultWatchLimits = {
  /**
   * The limits on distinct watches (one per app and question), on questions per app, and on connected watchers. At a
   * limit, a caller that already has its fair share gets `too-many`.
   */
  appsMax: 2000,
  questionsPerAppMax: 64,
  watchersMax: 10_000,
  /**
   * The total size of all histories, which is divided equally. A watcher that has missed more than its history holds
   * gets `lagged`.
   */
  historiesCharsMax: 64 << 20,
};

const LINGER_MS = 30_000;
/** The least time between two updates of one app, so that a deploy sends few states. */
const GAP_MS = 10;
/** An app's turn ends after this time, though some of its questions still wait. */
const TURN_MS = 20;
const ASK_ANOTHER = "Watch at another agent.";

export interface Watcher {
  /**
   * Resolves to true once there are events, or to false when the watch is closed. Rejects if the agent has ended the
   * watch with an error.
   */
  ready(): Promise<boolean>;
  /** The events since the last call, or `lagged` and a snapshot. Call it only when they can be sent. */
  take(): readonly WatchLine[];
  /** The age of the list in the events that were taken, as at `/endpoints`. Undefined while further events wait. */
  ageMs(): number | undefined;
  close(): void;
}

interface WatchedApp {
  /** The app's watches, by the JSON of their question. */
  readonly questions: Map<string, Watched>;
  /** Tracks which callers hold the app's watches, for the limit on questions per app. */
  readonly shares: FairShares<Watched>;
  /** The watches that need an update, starting with the one that has waited longest. */
  readonly due: Set<Watched>;
  /** Stops listening to the app's changes. */
  readonly stop: () => void;
}

/** One question about an app. */
interface Watched {
  /** The app to which this watch belongs. */
  readonly of: WatchedApp;
  readonly key: string;
  readonly watch: AppWatch;
  readonly watchers: Set<OpenWatcher>;
  /** The regions that count towards the list's age, or undefined for all. */
  readonly regions: readonly string[] | undefined;
  /** The snapshot from which the latest update was built. */
  snapshot?: AppSnapshot;
  /** Set while a change of the app waits for its update: the time up to which the watch has every change. */
  currentAtMs?: number | undefined;
}

export interface WatchesOptions extends Omit<Viewpoint, "places"> {
  readonly view: View;
  readonly isOff: () => boolean;
  readonly limits?: Partial<typeof defaultWatchLimits>;
}

export class Watches {
  readonly #options: WatchesOptions;
  readonly #limits: typeof defaultWatchLimits;
  readonly #byApp = new Map<string, WatchedApp>();
  readonly #allWatches = new Set<Watched>();
  /** The questions without clients, the oldest first. */
  readonly #lingering = new Map<Watched, NodeJS.Timeout>();
  /** Tracks which callers hold each watch, for the limit `appsMax`. */
  readonly #watchShares = new FairShares<Watched>();
  /** Includes clients that wait for their first snapshot. */
  readonly #watchers = new FairShares<OpenWatcher>();
  readonly #changed = new ThrottledApps(systemClock, GAP_MS, (app) => this.#turn(app));
  #isClosed = false;

  constructor(options: WatchesOptions) {
    this.#options = options;
    this.#limits = { ...defaultWatchLimits, ...options.limits };
  }

  get watchers(): number {
    return this.#watchers.size;
  }

  /**
   * `from` is the token of the last received event, and `share` names the caller. Throws `bad-request`, `too-many`, `switched-off`,
   * and `not-ready` while stopping.
   */
  async open(app: string, from: string | undefined, share = "", question: WatchQuestion = {}): Promise<Watcher> {
    this.#checkOpen();
    const [watched, watcher] = this.#enter(app, question, share);
    try {
      await settled(this.#options.view, app);
      this.#checkOpen();
      this.#update(watched);
      watcher.begin(from);
      return watcher;
    } catch (thrown) {
      watcher.close();
      throw thrown;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#changed.clear();
    for (const watched of this.#allWatches) this.#end(watched);
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new AppError("not-ready", "this agent is stopping", { hint: ASK_ANOTHER });
    if (this.#options.isOff()) {
      throw new AppError("switched-off", "watching is switched off at this router", { hint: ASK_ANOTHER });
    }
  }

  /**
   * Admits a watcher. All checks that can throw come first, so that nobody is displaced for a caller that is then
   * rejected.
   */
  #enter(app: string, question: WatchQuestion, share: string): [Watched, OpenWatcher] {
    const { watchersMax } = this.#limits;
    const key = JSON.stringify(question);
    const watcherLimitText = `${watchersMax} watches are open`;
    const watcherToDisplace =
      this.#watchers.size < watchersMax ? undefined : loserOf(this.#watchers, share, watcherLimitText);
    const existing = this.#byApp.get(app)?.questions.get(key);
    const displacement = existing === undefined ? this.#roomFor(app, share) : undefined;
    const watched = existing ?? this.#watch(app, key, question);
    if (displacement !== undefined) this.#end(displacement.loser, limitError(displacement.why));
    // Check the limit again, because ending a displaced watch has also ended its watchers.
    if (this.#watchers.size >= watchersMax) watcherToDisplace?.end(limitError(watcherLimitText));
    this.#stopLingering(watched);
    const watcher = new OpenWatcher(watched, () => this.#leave(watched, watcher, share));
    watched.watchers.add(watcher);
    this.#watchers.hold(watcher, share);
    for (const shares of [this.#watchShares, watched.of.shares]) shares.hold(watched, share);
    return [watched, watcher];
  }

  /** If a limit is reached, returns the watch to displace for a new one. Throws `too-many`. */
  #roomFor(app: string, share: string): { readonly loser: Watched; readonly why: string } | undefined {
    const { appsMax, questionsPerAppMax } = this.#limits;
    const watchedApp = this.#byApp.get(app);
    const isAppFull = watchedApp !== undefined && watchedApp.questions.size >= questionsPerAppMax;
    if (!isAppFull && this.#allWatches.size < appsMax) return undefined;
    const why = isAppFull
      ? `${questionsPerAppMax} different lists of ${app} are watched`
      : `${appsMax} apps are watched`;
    // Prefer a watch without clients. If the app's own limit is reached, only one of its watches makes room.
    const unused = [...this.#lingering.keys()].find(({ of }) => !isAppFull || of === watchedApp);
    return { loser: unused ?? loserOf(isAppFull ? watchedApp.shares : this.#watchShares, share, why), why };
  }

  #watch(app: string, key: string, question: WatchQuestion): Watched {
    const outdate = (): void => {
      const nowMs = monotonicMs();
      for (const watched of watchedApp.questions.values()) {
        watchedApp.due.add(watched);
        watched.currentAtMs ??= nowMs - (ageOf(watched, nowMs) ?? 0);
      }
      this.#changed.add(app);
    };
    const watchedApp: WatchedApp = this.#byApp.get(app) ?? {
      questions: new Map(),
      shares: new FairShares(),
      due: new Set(),
      stop: this.#options.view.watch(app, outdate),
    };
    const watch = new AppWatch(app, newCounter().toString(36), defaultWatchConfig, question);
    const watched: Watched = {
      of: watchedApp,
      key,
      watch,
      watchers: new Set(),
      regions: question.regions === "first" ? undefined : question.regions,
    };
    this.#byApp.set(app, watchedApp);
    watchedApp.questions.set(key, watched);
    this.#allWatches.add(watched);
    // Each history's share of the total size has just become smaller.
    for (const other of this.#allWatches) this.#trim(other);
    return watched;
  }

  /** Updates an app's watches within one time slice, so that an app with many questions does not delay other apps. */
  #turn(app: string): void {
    const due = this.#byApp.get(app)?.due ?? new Set<Watched>();
    const endMs = monotonicMs() + TURN_MS;
    for (const watched of [...due]) {
      due.delete(watched);
      this.#update(watched);
      if (due.size > 0 && monotonicMs() >= endMs) return this.#changed.add(app);
    }
  }

  /** An exception ends only this watch, and its clients can reconnect. */
  #update(watched: Watched): void {
    if (!this.#allWatches.has(watched)) return;
    const { view, rules, ownRegion } = this.#options;
    try {
      const snapshot = view.peek(watched.watch.app);
      const { placement, isPending, hasPartialMap, expectsNoOtherRegion, madeMs } = snapshot;
      if (isPending) return;
      const regions = placement.regions.map((region) => aged(region, monotonicMs() - madeMs));
      watched.watch.update(
        { placement: { ...placement, regions }, hasPartialMap, expectsNoOtherRegion },
        { rules, ownRegion, places: view.regions },
      );
      watched.snapshot = snapshot;
      watched.currentAtMs = undefined;
      this.#trim(watched);
      for (const watcher of watched.watchers) watcher.wake();
    } catch (thrown) {
      this.#end(watched, asAppError(thrown));
    }
  }

  #trim({ watch }: Watched): void {
    watch.trim(this.#limits.historiesCharsMax / this.#allWatches.size);
  }

  #leave(watched: Watched, watcher: OpenWatcher, share: string): void {
    watched.watchers.delete(watcher);
    this.#watchers.delete(watcher);
    for (const shares of [this.#watchShares, watched.of.shares]) shares.release(watched, share);
    if (watched.watchers.size > 0) return;
    this.#lingering.set(
      watched,
      setTimeout(() => this.#end(watched), LINGER_MS),
    );
  }

  #stopLingering(watched: Watched): void {
    clearTimeout(this.#lingering.get(watched));
    this.#lingering.delete(watched);
  }

  #end(watched: Watched, error?: AppError): void {
    const { of, key, watch } = watched;
    this.#allWatches.delete(watched);
    of.questions.delete(key);
    of.due.delete(watched);
    if (of.questions.size === 0) {
      this.#byApp.delete(watch.app);
      of.stop();
    }
    for (const watcher of [...watched.watchers]) watcher.end(error);
    this.#stopLingering(watched);
  }
}

function ageOf({ snapshot, regions, currentAtMs }: Watched, nowMs: number): number | undefined {
  if (snapshot === undefined) return undefined;
  return currentAtMs === undefined ? snapshot.ageMs(nowMs, regions) : Math.ceil(nowMs - currentAtMs);
}

/** Chooses what to displace. Throws `too-many` if the caller already has its fair share. */
function loserOf<Item>(shares: FairShares<Item>, share: string, what: string): Item {
  const loser = shares.itemToEvictFor(share);
  if (loser === undefined) throw limitError(what);
  return loser;
}

function limitError(what: string): AppError {
  return new AppError("too-many", `${what} here, and this caller has its share`, { hint: ASK_ANOTHER });
}

class OpenWatcher implements Watcher {
  readonly #watched: Watched;
  readonly #watch: AppWatch;
  readonly #onEnd: () => void;
  /** The position after the events that were taken. */
  #token: string | undefined;
  #isOver = false;
  #error: AppError | undefined;
  #wake: (() => void) | undefined;

  constructor(watched: Watched, onEnd: () => void) {
    this.#watched = watched;
    this.#watch = watched.watch;
    this.#onEnd = onEnd;
  }

  /** Throws if the agent has ended the watch while it was opening. */
  begin(from: string | undefined): void {
    if (this.#error !== undefined) throw this.#error;
    this.#token = from;
  }

  async ready(): Promise<boolean> {
    while (this.#token === this.#watch.token && !this.#isOver) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    if (this.#error !== undefined) throw this.#error;
    return !this.#isOver;
  }

  take(): readonly WatchLine[] {
    if (this.#isOver) return [];
    const lines = this.#watch.since(this.#token);
    this.#token = this.#watch.token;
    return lines;
  }

  ageMs(): number | undefined {
    return this.#token === this.#watch.token && !this.#isOver ? ageOf(this.#watched, monotonicMs()) : undefined;
  }

  wake(): void {
    this.#wake?.();
  }

  close(): void {
    this.end(undefined);
  }

  end(error: AppError | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#error = error;
    this.wake();
    this.#onEnd();
  }
}
