/**
 * The watched apps of this agent. All clients of an app share one history of its changes, which come from the view. After the last client
 * has left, a watch continues for a while, so that the client can resume. Callers share the limits: at a full agent, the one
 * with the most gives way.
 */
import { AppError, asAppError, Shares } from "@patina/base";
import type { EndpointRules } from "@patina/endpoints";
import { monotonicMs, newCounter } from "@patina/system";
import { aged, AppWatch, defaultWatchConfig, RestingApps, type View, type WatchLine } from "@patina/view";
import { settled } from "../settled.js";
import { systemClock } from "../system-clock.js";

export const defaultWatchLimits = {
  /** Watched apps, and clients. A caller that has its share of them gets `too-many`. */
  appsMax: 2000,
  watchersMax: 10_000,
  /** The histories of all apps, in equal parts. Watchers that have missed more get `lagged`. */
  historiesCharsMax: 64 << 20,
};

const LINGER_MS = 30_000;
/** The least time between two updates of one app, so that a deploy sends few states. */
const GAP_MS = 10;
const ASK_ANOTHER = "Watch at another agent.";

export interface Watcher {
  /** Resolves once there are events, or with false when the watch was closed. Throws why the agent has ended it. */
  ready(): Promise<boolean>;
  /** The events since the last call, or `lagged` and a snapshot. Call it only when they can be sent. */
  take(): readonly WatchLine[];
  close(): void;
}

interface Watched {
  readonly watch: AppWatch;
  readonly watchers: Set<OpenWatcher>;
  readonly stop: () => void;
}

export interface WatchesOptions {
  readonly view: View;
  readonly rules: EndpointRules;
  readonly isOff: () => boolean;
  readonly limits?: typeof defaultWatchLimits;
}

export class Watches {
  readonly #options: WatchesOptions;
  readonly #limits: typeof defaultWatchLimits;
  readonly #byApp = new Map<string, Watched>();
  /** The apps without clients, the oldest first. */
  readonly #lingering = new Map<Watched, NodeJS.Timeout>();
  readonly #apps = new Shares<Watched>();
  /** Includes clients that wait for their first snapshot. */
  readonly #watchers = new Shares<OpenWatcher>();
  readonly #changed = new RestingApps(systemClock, GAP_MS, (app) => this.#update(app));
  #isClosed = false;

  constructor(options: WatchesOptions) {
    this.#options = options;
    this.#limits = options.limits ?? defaultWatchLimits;
  }

  get watchers(): number {
    return this.#watchers.size;
  }

  /**
   * `from` is the token of the last received event, and `share` names the caller. Throws `bad-request`, `too-many`, `switched-off`,
   * and `not-ready` while stopping.
   */
  async open(app: string, from: string | undefined, share = ""): Promise<Watcher> {
    this.#checkOpen();
    const watcher = this.#enter(app, share);
    try {
      await settled(this.#options.view, app);
      this.#checkOpen();
      this.#update(app);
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
    for (const watched of this.#byApp.values()) this.#end(watched);
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new AppError("not-ready", "this agent is stopping", { hint: ASK_ANOTHER });
    if (this.#options.isOff()) {
      throw new AppError("switched-off", "watching is switched off at this router", { hint: ASK_ANOTHER });
    }
  }

  /** Nobody gives way before it is certain that this caller gets in. */
  #enter(app: string, share: string): OpenWatcher {
    const { appsMax, watchersMax } = this.#limits;
    const [ofWatchers, ofApps] = [`${watchersMax} watches are open`, `${appsMax} apps are watched`];
    const loser = this.#watchers.size < watchersMax ? undefined : loserOf(this.#watchers, share, ofWatchers);
    const hasRoom = this.#byApp.size < appsMax || this.#byApp.has(app);
    const [unused] = this.#lingering.keys();
    const losingApp = hasRoom ? undefined : (unused ?? loserOf(this.#apps, share, ofApps));
    const watched = this.#byApp.get(app) ?? this.#watch(app);
    if (losingApp !== undefined) this.#end(losingApp, full(ofApps));
    if (this.#watchers.size >= watchersMax) loser?.end(full(ofWatchers));
    this.#stopLingering(watched);
    const watcher = new OpenWatcher(watched.watch, () => this.#leave(watched, watcher, share));
    watched.watchers.add(watcher);
    this.#watchers.hold(watcher, share);
    this.#apps.hold(watched, share);
    return watcher;
  }

  #watch(app: string): Watched {
    const { view, rules } = this.#options;
    const watch = new AppWatch(app, newCounter().toString(36), defaultWatchConfig, rules);
    const stop = view.watch(app, () => this.#changed.add(app));
    const watched: Watched = { watch, watchers: new Set(), stop };
    this.#byApp.set(app, watched);
    for (const other of this.#byApp.values()) this.#trim(other);
    return watched;
  }

  /** An exception ends the watches of this app alone. Their clients may return. */
  #update(app: string): void {
    const watched = this.#byApp.get(app);
    if (watched === undefined) return;
    try {
      const { placement, isPending, madeMs } = this.#options.view.peek(app);
      if (isPending) return;
      const regions = placement.regions.map((region) => aged(region, monotonicMs() - madeMs));
      watched.watch.update(regions, placement.result === "unknown" ? placement.missing : undefined);
      this.#trim(watched);
      for (const watcher of watched.watchers) watcher.wake();
    } catch (thrown) {
      this.#end(watched, asAppError(thrown));
    }
  }

  #trim({ watch }: Watched): void {
    watch.trim(this.#limits.historiesCharsMax / this.#byApp.size);
  }

  #leave(watched: Watched, watcher: OpenWatcher, share: string): void {
    watched.watchers.delete(watcher);
    this.#watchers.delete(watcher);
    this.#apps.release(watched, share);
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
    this.#byApp.delete(watched.watch.app);
    watched.stop();
    for (const watcher of [...watched.watchers]) watcher.end(error);
    this.#stopLingering(watched);
  }
}

/** Throws `too-many` if the caller has its share. */
function loserOf<Item>(shares: Shares<Item>, share: string, what: string): Item {
  const loser = shares.loserFor(share);
  if (loser === undefined) throw full(what);
  return loser;
}

function full(what: string): AppError {
  return new AppError("too-many", `${what} here, and this caller has its share`, { hint: ASK_ANOTHER });
}

class OpenWatcher implements Watcher {
  readonly #watch: AppWatch;
  readonly #onEnd: () => void;
  /** The position after the events that were taken. */
  #token: string | undefined;
  #isOver = false;
  #error: AppError | undefined;
  #wake: (() => void) | undefined;

  constructor(watch: AppWatch, onEnd: () => void) {
    this.#watch = watch;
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
