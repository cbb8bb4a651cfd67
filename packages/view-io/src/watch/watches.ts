/**
 * Manages this agent's watches, which stream an app's changes to clients. A _question_ is a set of filters, such as
 * `?tag=blue`. There is one _watch_ per app and question, whose history of events all its clients (_watchers_) share.
 *
 * 1. A route calls `open`, which finds or creates the watch, and adds a watcher. At a limit, the caller that has the
 *    most watches or watchers loses one to make room.
 * 2. When the agent's cache of apps (the _view_) reports a change, the app's watches are marked as outdated. Shortly
 *    afterwards they are updated, and their watchers are woken.
 * 3. After its last watcher has left, a watch lingers for `LINGER_MS`, so that the client can resume. Then it ends.
 */
import { AppError, asAppError, FairShares } from "@patina/base";
import type { Viewpoint } from "@patina/placement";
import { monotonicMs, newCounter } from "@patina/system";
import { ThrottledApps, type View } from "@patina/view";
import type { WatchQuestion } from "../list-question.ts";
import { snapshotWhenLoaded } from "../settled.ts";
import { systemClock } from "../system-clock.ts";
import { SharedWatch } from "./shared-watch.ts";
import { OpenWatcher, type Watcher } from "./watcher.ts";

/** At any of the first three limits, a caller that already has its fair share gets `too-many`. */
export const defaultWatchLimits = {
  /** The most watches in total. An app that is watched with three different sets of filters counts three times. */
  appsMax: 2000,
  /** The most watches of one app. */
  questionsPerAppMax: 64,
  /** The most connected clients, over all watches. */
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
/** How long one app's watches are updated at a stretch, before other apps get their turn. */
const TURN_MS = 20;
const ASK_ANOTHER = "Watch at another agent.";

interface WatchedApp {
  readonly watchesByQuestion: Map<string, WatchEntry>;
  /** Tracks which callers hold the app's watches, for the limit on questions per app. */
  readonly shares: FairShares<WatchEntry>;
  /** The watches that need an update, starting with the one that has waited longest. */
  readonly outdated: Set<WatchEntry>;
  readonly stopListening: () => void;
}

/** A watch, and where it is filed. */
interface WatchEntry {
  readonly watch: SharedWatch;
  readonly watchedApp: WatchedApp;
  readonly questionJson: string;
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
  readonly #allWatches = new Set<WatchEntry>();
  /** The watches without watchers, oldest first, each with the timer that ends it. */
  readonly #lingering = new Map<WatchEntry, NodeJS.Timeout>();
  /** Tracks which callers hold each watch, for the limit `appsMax`. */
  readonly #watchShares = new FairShares<WatchEntry>();
  /** Includes clients that wait for their first snapshot. */
  readonly #watchers = new FairShares<OpenWatcher>();
  readonly #appsToUpdate = new ThrottledApps(systemClock, GAP_MS, (app) => this.#updateApp(app));
  #isClosed = false;

  constructor(options: WatchesOptions) {
    this.#options = options;
    this.#limits = { ...defaultWatchLimits, ...options.limits };
  }

  get watchers(): number {
    return this.#watchers.size;
  }

  /**
   * `from` is the token of the last received event. Throws `bad-request`, `too-many`, `switched-off`,
   * and `not-ready` while stopping.
   */
  async open(app: string, from: string | undefined, caller = "", question: WatchQuestion = {}): Promise<Watcher> {
    this.#checkOpen();
    const { entry, watcher } = this.#admit(app, question, caller);
    try {
      await snapshotWhenLoaded(this.#options.view, app);
      this.#checkOpen();
      this.#updateWatch(entry);
      watcher.begin(from);
      return watcher;
    } catch (thrown) {
      watcher.close();
      throw thrown;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#appsToUpdate.clear();
    for (const entry of this.#allWatches) this.#endWatch(entry);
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
  #admit(app: string, question: WatchQuestion, caller: string): { entry: WatchEntry; watcher: OpenWatcher } {
    const { watchersMax } = this.#limits;
    const limitText = `${watchersMax} watches are open`;
    const watcherToEvict =
      this.#watchers.size < watchersMax ? undefined : chooseVictimOrThrow(this.#watchers, caller, limitText);

    const questionJson = JSON.stringify(question);
    let entry = this.#byApp.get(app)?.watchesByQuestion.get(questionJson);
    if (entry === undefined) {
      const eviction = this.#chooseWatchToEvict(app, caller);
      entry = this.#createWatch(app, questionJson, question);
      if (eviction !== undefined) this.#endWatch(eviction.entry, limitError(eviction.limitText));
    }
    // Check the limit again, because evicting a watch has also ended its watchers.
    if (this.#watchers.size >= watchersMax) watcherToEvict?.end(limitError(limitText));
    return { entry, watcher: this.#addWatcher(entry, caller) };
  }

  /** If a limit is reached, returns the watch to end for a new one, preferably a lingering one. Throws `too-many`. */
  #chooseWatchToEvict(app: string, caller: string): { entry: WatchEntry; limitText: string } | undefined {
    const { appsMax, questionsPerAppMax } = this.#limits;
    const watchedApp = this.#byApp.get(app);
    if (watchedApp !== undefined && watchedApp.watchesByQuestion.size >= questionsPerAppMax) {
      const limitText = `${questionsPerAppMax} different lists of ${app} are watched`;
      const lingering = [...this.#lingering.keys()].find((entry) => entry.watchedApp === watchedApp);
      return { entry: lingering ?? chooseVictimOrThrow(watchedApp.shares, caller, limitText), limitText };
    }
    if (this.#allWatches.size < appsMax) return undefined;
    const limitText = `${appsMax} apps are watched`;
    const [lingering] = this.#lingering.keys();
    return { entry: lingering ?? chooseVictimOrThrow(this.#watchShares, caller, limitText), limitText };
  }

  #createWatch(app: string, questionJson: string, question: WatchQuestion): WatchEntry {
    const watchedApp: WatchedApp = this.#byApp.get(app) ?? {
      watchesByQuestion: new Map(),
      shares: new FairShares(),
      outdated: new Set(),
      stopListening: this.#options.view.watch(app, () => this.#onAppChanged(app, watchedApp)),
    };
    const entry = { watch: new SharedWatch(app, newCounter().toString(36), question), watchedApp, questionJson };
    this.#byApp.set(app, watchedApp);
    watchedApp.watchesByQuestion.set(questionJson, entry);
    this.#allWatches.add(entry);
    // Each history's share of the total size has just become smaller.
    for (const { watch } of this.#allWatches) this.#trimHistory(watch);
    return entry;
  }

  #addWatcher(entry: WatchEntry, caller: string): OpenWatcher {
    const { watch, watchedApp } = entry;
    this.#stopLingering(entry);
    const onEnd = (): void => this.#removeWatcher(entry, watcher, caller);
    const watcher = new OpenWatcher(watch.history, () => watch.ageMs(monotonicMs()), onEnd);
    watch.watchers.add(watcher);
    this.#watchers.hold(watcher, caller);
    this.#watchShares.hold(entry, caller);
    watchedApp.shares.hold(entry, caller);
    return watcher;
  }

  #onAppChanged(app: string, { watchesByQuestion, outdated }: WatchedApp): void {
    const nowMs = monotonicMs();
    for (const entry of watchesByQuestion.values()) {
      outdated.add(entry);
      entry.watch.markOutdated(nowMs);
    }
    this.#appsToUpdate.add(app);
  }

  /** Updates an app's watches within one time slice, so that an app with many questions does not delay other apps. */
  #updateApp(app: string): void {
    const outdated = this.#byApp.get(app)?.outdated ?? new Set<WatchEntry>();
    const endMs = monotonicMs() + TURN_MS;
    for (const entry of [...outdated]) {
      outdated.delete(entry);
      this.#updateWatch(entry);
      if (outdated.size > 0 && monotonicMs() >= endMs) return this.#appsToUpdate.add(app);
    }
  }

  /** An exception ends only this watch, and its clients can reconnect. */
  #updateWatch(entry: WatchEntry): void {
    if (!this.#allWatches.has(entry)) return;
    const { watch } = entry;
    const { view, rules, ownRegion } = this.#options;
    try {
      const snapshot = view.subscribeAndRead(watch.history.app);
      if (snapshot.isPending) return;
      watch.update(snapshot, { rules, ownRegion, places: view.regions }, monotonicMs);
      this.#trimHistory(watch);
      for (const watcher of watch.watchers) watcher.wake();
    } catch (thrown) {
      this.#endWatch(entry, asAppError(thrown));
    }
  }

  #trimHistory({ history }: SharedWatch): void {
    history.trim(this.#limits.historiesCharsMax / this.#allWatches.size);
  }

  #removeWatcher(entry: WatchEntry, watcher: OpenWatcher, caller: string): void {
    const { watch, watchedApp } = entry;
    watch.watchers.delete(watcher);
    this.#watchers.delete(watcher);
    this.#watchShares.release(entry, caller);
    watchedApp.shares.release(entry, caller);
    if (watch.watchers.size > 0) return;
    const endTimer = setTimeout(() => this.#endWatch(entry), LINGER_MS);
    this.#lingering.set(entry, endTimer);
  }

  #stopLingering(entry: WatchEntry): void {
    clearTimeout(this.#lingering.get(entry));
    this.#lingering.delete(entry);
  }

  #endWatch(entry: WatchEntry, error?: AppError): void {
    const { watch, watchedApp, questionJson } = entry;
    this.#allWatches.delete(entry);
    watchedApp.watchesByQuestion.delete(questionJson);
    watchedApp.outdated.delete(entry);
    if (watchedApp.watchesByQuestion.size === 0) {
      this.#byApp.delete(watch.history.app);
      watchedApp.stopListening();
    }
    for (const watcher of [...watch.watchers]) watcher.end(error);
    this.#stopLingering(entry); // This comes last, because ending the last watcher makes the watch linger.
  }
}

/** Returns an item of the caller that has the most. Throws `too-many` if `caller` already has its fair share. */
function chooseVictimOrThrow<Item>(shares: FairShares<Item>, caller: string, what: string): Item {
  const loser = shares.itemToEvictFor(caller);
  if (loser === undefined) throw limitError(what);
  return loser;
}

function limitError(what: string): AppError {
  return new AppError("too-many", `${what} here, and this caller has its share`, { hint: ASK_ANOTHER });
}
