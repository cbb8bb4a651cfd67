/**
 * The watched apps of this agent. All clients of an app share one history of its changes, which come from the view. After the last client
 * has left, a watch continues for a while, so that the client can resume.
 */
import { AppError } from "@patina/base";
import type { EndpointRules } from "@patina/endpoints";
import { monotonicMs, newCounter } from "@patina/system";
import { aged, AppWatch, Backlog, defaultWatchConfig, type View, WatcherQueue, type WatchEvent } from "@patina/view";
import { settled } from "../settled.js";
import { systemClock } from "../system-clock.js";

/** Watched apps, and clients. Further ones are refused with `too-many`. */
const APPS_MAX = 2000;
const WATCHERS_MAX = 10_000;
const LINGER_MS = 30_000;
const ASK_ANOTHER = "Watch at another agent.";

export interface Watcher {
  /** The next events as soon as there are any; empty when the watch has ended. */
  next(): Promise<readonly WatchEvent[]>;
  close(): void;
}

interface Watched {
  readonly watch: AppWatch;
  readonly watchers: Set<OpenWatcher>;
  readonly stop: () => void;
  linger: NodeJS.Timeout | undefined;
}

export interface WatchesOptions {
  readonly view: View;
  readonly rules: EndpointRules;
  readonly isOff: () => boolean;
}

export class Watches {
  readonly #options: WatchesOptions;
  readonly #byApp = new Map<string, Watched>();
  readonly #changed = new Backlog({ clock: systemClock, rests: true, work: (app) => this.#update(app) });
  /** Includes clients that wait for their first snapshot. */
  #watchers = 0;
  #isClosed = false;

  constructor(options: WatchesOptions) {
    this.#options = options;
  }

  get watchers(): number {
    return this.#watchers;
  }

  /** `from` is the token of the last received event. Throws `too-many`, `switched-off`, and `not-ready` while stopping. */
  async open(app: string, from: string | undefined): Promise<Watcher> {
    this.#checkOpen(app);
    this.#watchers++;
    await settled(this.#options.view, app).finally(() => this.#watchers--);
    this.#checkOpen(app);
    const watched = this.#byApp.get(app) ?? this.#watch(app);
    clearTimeout(watched.linger);
    this.#update(app);
    const watcher = new OpenWatcher(watched.watch, () => this.#leave(watched, watcher));
    watcher.push(...watched.watch.since(from));
    watched.watchers.add(watcher);
    this.#watchers++;
    return watcher;
  }

  close(): void {
    this.#isClosed = true;
    this.#changed.clear();
    for (const watched of this.#byApp.values()) this.#end(watched);
  }

  #checkOpen(app: string): void {
    if (this.#isClosed) throw new AppError("not-ready", "this agent is stopping", { hint: ASK_ANOTHER });
    if (this.#options.isOff()) {
      throw new AppError("switched-off", "watching is switched off at this router", { hint: ASK_ANOTHER });
    }
    if (this.#watchers >= WATCHERS_MAX) {
      throw new AppError("too-many", `${WATCHERS_MAX} watches are open here`, { hint: ASK_ANOTHER });
    }
    if (this.#byApp.size >= APPS_MAX && !this.#byApp.has(app)) {
      throw new AppError("too-many", `${APPS_MAX} apps are watched here`, { hint: ASK_ANOTHER });
    }
  }

  #watch(app: string): Watched {
    const { view, rules } = this.#options;
    const watch = new AppWatch(app, newCounter().toString(36), defaultWatchConfig, rules);
    const stop = view.watch(app, () => this.#changed.add(app));
    const watched: Watched = { watch, watchers: new Set(), stop, linger: undefined };
    this.#byApp.set(app, watched);
    return watched;
  }

  #update(app: string): void {
    const watched = this.#byApp.get(app);
    if (watched === undefined) return;
    const { placement, isPending, madeMs } = this.#options.view.peek(app);
    if (isPending) return;
    const regions = placement.regions.map((region) => aged(region, monotonicMs() - madeMs));
    const events = watched.watch.update(regions, placement.result === "unknown" ? placement.missing : undefined);
    for (const watcher of watched.watchers) watcher.push(...events);
  }

  #leave(watched: Watched, watcher: OpenWatcher): void {
    if (!watched.watchers.delete(watcher)) return;
    this.#watchers--;
    if (watched.watchers.size === 0 && !this.#isClosed)
      watched.linger = setTimeout(() => this.#end(watched), LINGER_MS);
  }

  #end(watched: Watched): void {
    clearTimeout(watched.linger);
    this.#byApp.delete(watched.watch.app);
    watched.stop();
    for (const watcher of [...watched.watchers]) watcher.close();
  }
}

class OpenWatcher implements Watcher {
  readonly #watch: AppWatch;
  readonly #onClose: () => void;
  readonly #queue = new WatcherQueue(defaultWatchConfig);
  #isClosed = false;
  #wake: (() => void) | undefined;

  constructor(watch: AppWatch, onClose: () => void) {
    this.#watch = watch;
    this.#onClose = onClose;
  }

  push(...events: readonly WatchEvent[]): void {
    this.#queue.push(...events);
    this.#wake?.();
  }

  async next(): Promise<readonly WatchEvent[]> {
    while (this.#queue.isEmpty && !this.#isClosed) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    return this.#isClosed ? [] : this.#queue.take(() => this.#watch.snapshot());
  }

  close(): void {
    this.#isClosed = true;
    this.#wake?.();
    this.#onClose();
  }
}
