/**
 * A feed pushes apps to the other agents that subscribe to them. Each subscriber gets an app's current state, and after
 * that only its changes. When a machine of `shop` starts in iad, the feed of an agent in iad tells the routers, and
 * each router's feed tells the workers that subscribe to `shop`.
 *
 * This class holds what all subscribers share. Each connection is served by its own `FeedReader`.
 */
import { FeedReader } from "./feed-reader.ts";
import type { FeedOptions, FeedOutput } from "./source.ts";
import { Topics } from "./topics.ts";
import { Turns } from "./turns.ts";

/** This is longer than a subscriber needs to switch away from an unresponsive agent. */
const RECENT_MS = 5000;
/** If more apps have changed, only the most recent ones are reported, and the others wait for their normal turn. */
const RECENT_APPS_MAX = 1000;

export class Feed {
  readonly #options: FeedOptions;
  readonly #subscribers = new Set<FeedReader>();
  readonly #topics: Topics;
  readonly #turns: Turns;
  /** The time of each app's last change, with the oldest first. */
  readonly #changedMs = new Map<string, number>();
  /** Such an app may have been deleted, which the agent can confirm only once its list is whole. */
  readonly #changedWhilePartial = new Set<string>();

  constructor(options: FeedOptions) {
    this.#options = options;
    this.#topics = new Topics(options);
    this.#turns = new Turns(options.clock);
  }

  /** Starts serving a subscriber that has just connected. `output` writes to its connection. */
  open(output: FeedOutput): FeedReader {
    const reader = new FeedReader({
      options: this.#options,
      topics: this.#topics,
      turns: this.#turns,
      recentApps: () => this.#recentApps(),
      output,
      onClosed: (closed) => this.#subscribers.delete(closed),
    });
    this.#subscribers.add(reader);
    return reader;
  }

  /** Call it whenever an app changes at this agent. */
  changed(app: string): void {
    this.#noteRecent(app);
    if (this.#options.source.isListPartial?.() === true) this.#changedWhilePartial.add(app);
    this.#topics.changed(app);
  }

  /** Call it when any app may have changed, for example when this agent has caught up with its region. */
  changedAll(): void {
    for (const reader of this.#subscribers) reader.changedAll();
    this.#topics.changedAll();
    const unconfirmed = [...this.#changedWhilePartial];
    this.#changedWhilePartial.clear();
    for (const app of unconfirmed) this.changed(app);
  }

  close(): void {
    for (const reader of this.#subscribers) reader.close();
    this.#topics.close();
  }

  #noteRecent(app: string): void {
    this.#changedMs.delete(app);
    this.#changedMs.set(app, this.#options.clock.monotonicMs());
    // Delete half of the entries at once, because finding a map's first key gets slow after many deletions.
    if (this.#changedMs.size > 2 * RECENT_APPS_MAX)
      for (const old of [...this.#changedMs.keys()].slice(0, RECENT_APPS_MAX)) this.#changedMs.delete(old);
  }

  /**
   * A subscriber that switches to this agent has to fetch all its apps again. It requests these apps first, because
   * only they can differ from what it already has.
   */
  #recentApps(): string[] {
    const fromMs = this.#options.clock.monotonicMs() - RECENT_MS;
    return [...this.#changedMs].flatMap(([app, atMs]) => (atMs >= fromMs ? [app] : [])).slice(-RECENT_APPS_MAX);
  }
}
