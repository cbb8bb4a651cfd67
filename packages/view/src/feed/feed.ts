/**
 * A feed pushes apps to the other agents that subscribe to them. Each subscriber gets an app's current state, and after
 * that only its changes. When a machine of `shop` starts in iad, the feed of an agent in iad tells the routers, and
 * each router's feed tells the workers that subscribe to `shop`.
 *
 * This class holds what all subscribers share. Each connection is served by its own `FeedReader`.
 */
import { FeedReader } from "./feed-reader.js";
import { RecentChanges } from "./recent-changes.js";
import type { FeedOptions, FeedOutput } from "./source.js";
import { Topics } from "./topics.js";
import { Turns } from "./turns.js";

export class Feed {
  readonly #options: FeedOptions;
  readonly #subscribers = new Set<FeedReader>();
  /** Loads a changed app once for all its subscribers, and notifies them. */
  readonly #topics: Topics;
  /** Lets the subscribers take turns at being served, so that none blocks the others. */
  readonly #turns: Turns;
  /** The apps that have just changed. A subscriber that switches to this agent requests them first. */
  readonly #recent: RecentChanges;

  constructor(options: FeedOptions) {
    this.#options = options;
    this.#topics = new Topics(options);
    this.#turns = new Turns(options.clock);
    this.#recent = new RecentChanges(options.clock);
  }

  /** Starts serving a subscriber that has just connected. `output` writes to its connection. */
  open(output: FeedOutput): FeedReader {
    const reader = new FeedReader({
      options: this.#options,
      topics: this.#topics,
      turns: this.#turns,
      recent: this.#recent,
      output,
      onClosed: (closed) => this.#subscribers.delete(closed),
    });
    this.#subscribers.add(reader);
    return reader;
  }

  /** Call it whenever an app changes at this agent. */
  changed(app: string): void {
    this.#recent.note(app);
    this.#topics.changed(app);
  }

  /** Call it when any app may have changed, for example when this agent has caught up with its region. */
  changedAll(): void {
    for (const reader of this.#subscribers) reader.changedAll();
    this.#topics.changedAll();
  }

  close(): void {
    for (const reader of this.#subscribers) reader.close();
    this.#topics.close();
  }
}
