/**
 * The sending end of links between agents. A regional agent runs a feed for routers, and a router runs one for workers.
 * Each subscriber (a "reader") gets the current state of the apps that it subscribes to, and after that only their
 * changes. The feed's owner calls `open` for each connection, and `changed` whenever an app changes.
 */
import { FeedReader } from "./feed-reader.js";
import { RecentChanges } from "./recent-changes.js";
import type { FeedOptions, FeedOutput } from "./source.js";
import { Topics } from "./topics.js";
import { Turns } from "./turns.js";

export class Feed {
  readonly #options: FeedOptions;
  readonly #readers = new Set<FeedReader>();
  /** Reads a changed app once for all its subscribers, and notifies them. */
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

  open(output: FeedOutput): FeedReader {
    const shared = { options: this.#options, topics: this.#topics, turns: this.#turns, recent: this.#recent };
    const reader = new FeedReader({ ...shared, output, onClosed: (it) => this.#readers.delete(it) });
    this.#readers.add(reader);
    return reader;
  }

  changed(app: string): void {
    this.#recent.note(app);
    this.#topics.changed(app);
  }

  changedAll(): void {
    for (const reader of this.#readers) reader.changedAll();
    this.#topics.changedAll();
  }

  close(): void {
    for (const reader of this.#readers) reader.close();
    this.#topics.close();
  }
}
