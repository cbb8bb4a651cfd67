/**
 * Decides when the agents that subscribe to an app at this agent (`readers`) hear of the app's changes. Subscribers
 * that want the app in the same format share a "topic", which reads the app from this agent's data once for all.
 *
 * Changes wait briefly, so that a deployment causes a few updates instead of one per machine. Most apps wait in one
 * shared queue, the backlog. An app whose last update was costly waits for a cooldown of its own, so that it does not
 * hold up the others. After either wait, `#passOnChange` reads the app and notifies the subscribers.
 */
import { Backlog } from "../backlog.js";
import { Cooldowns } from "./cooldowns.js";
import type { FeedOptions, AppFormat } from "./source.js";
import { Topic } from "./topic.js";

export interface TopicReader {
  /**
   * Reports that the app changed at `sinceMs`. The backlog reports changes oldest first. `isLate` marks a change that
   * may be out of that order, because it has waited for a cooldown, or because `flush` has brought it forward.
   */
  queueChange(app: string, sinceMs: number, isLate: boolean): void;
  /** Reports that the app's initial state may now be available. */
  queueInitialState(app: string): void;
}

/** The estimated work that each subscriber adds to an update. */
const READER_MS = 0.04;

export class Topics {
  /** The subscribers to all apps. They hear of every app's changes, even without joining the app's topic. */
  readonly listers = new Set<TopicReader>();
  readonly #options: FeedOptions;
  readonly #byApp = new Map<string, readonly Topic<TopicReader>[]>();
  readonly #backlog: Backlog;
  readonly #cooldowns: Cooldowns;
  /**
   * The "withheld" apps, each with the time of its change. An app is withheld if it has changed, but the source cannot
   * supply the new state yet, as when a router is waiting for a region. This map only serves to report that delay.
   */
  readonly #withheldSinceMs = new Map<string, number>();

  constructor(options: FeedOptions) {
    this.#options = options;
    this.#backlog = new Backlog({
      clock: options.clock,
      rests: true, // The backlog pauses between its rounds, but passes on an isolated change at once.
      work: (app, sinceMs) => this.#passOnChange(app, sinceMs, "on-time"),
    });
    this.#cooldowns = new Cooldowns(options.clock, (app, sinceMs) => this.#passOnChange(app, sinceMs, "late"));
  }

  /** How long the oldest change in the backlog has waited. */
  get lagMs(): number {
    return this.#backlog.lagMs;
  }

  /** The apps that are in a cooldown or withheld, each with the time of its waiting change, if it has one. */
  *waiting(): Iterable<readonly [app: string, sinceMs: number | undefined]> {
    yield* this.#cooldowns.heldSinceByApp;
    yield* this.#withheldSinceMs;
  }

  join(app: string, format: AppFormat, reader: TopicReader): Topic<TopicReader> {
    const topics = this.#byApp.get(app) ?? [];
    const topic =
      topics.find((it) => it.format.key === format.key) ?? new Topic<TopicReader>(app, format, this.#options);
    const isNewTopic = topic.readers.size === 0;
    if (isNewTopic) this.#byApp.set(app, [...topics, topic]);
    topic.readers.add(reader);
    return topic;
  }

  leave(topic: Topic<TopicReader>, reader: TopicReader): void {
    const wasLastSubscriber = topic.readers.delete(reader) && topic.readers.size === 0;
    if (!wasLastSubscriber) return;
    const others = this.#byApp.get(topic.app)?.filter((it) => it !== topic) ?? [];
    const isStillWithheld = others.some(({ isWithheld }) => isWithheld);
    if (!isStillWithheld) this.#withheldSinceMs.delete(topic.app);
    if (others.length === 0) this.#byApp.delete(topic.app);
    else this.#byApp.set(topic.app, others);
  }

  /** Queues a change. It does not read the app, because the change may be only half applied. */
  changed(app: string): void {
    const topics = this.#byApp.get(app) ?? [];
    // When a router receives an app's initial state from a region, that is reported as a change too. Subscribers that
    // are waiting for the initial state are notified at once.
    for (const topic of topics) {
      if (!hasInitialState(topic)) for (const reader of topic.readers) reader.queueInitialState(app);
    }
    const isUpdateWanted = this.listers.size > 0 || topics.some(hasInitialState);
    if (!isUpdateWanted) return;
    if (this.#cooldowns.has(app)) this.#cooldowns.holdChange(app);
    else this.#backlog.add(app);
  }

  changedAll(): void {
    for (const app of this.#byApp.keys()) this.changed(app);
  }

  /** Passes on a waiting change immediately, because a subscriber has asked for the app's current state. */
  flush(app: string): void {
    const sinceMs = this.#backlog.take(app) ?? this.#cooldowns.heldSinceByApp.get(app);
    if (sinceMs !== undefined) this.#passOnChange(app, sinceMs, "late");
  }

  close(): void {
    this.#backlog.clear();
    this.#cooldowns.clear();
  }

  /** Reads a changed app again when its wait is over, and notifies its subscribers. */
  #passOnChange(app: string, sinceMs: number, timing: "on-time" | "late"): void {
    const isLate = timing === "late";
    const topics = this.#byApp.get(app) ?? [];
    let workMs = 0;
    for (const topic of topics) {
      if (hasInitialState(topic)) topic.read();
      for (const reader of topic.readers) reader.queueChange(app, sinceMs, isLate);
      // `workedMs` is the time that the topic has spent reading and serialising since the previous update.
      workMs += topic.workedMs + topic.readers.size * READER_MS;
      topic.workedMs = 0;
    }
    this.#trackWithheld(app, topics, sinceMs);
    for (const reader of this.listers) reader.queueChange(app, sinceMs, isLate);
    this.#cooldowns.noteUpdate(app, workMs, topics); // Starts a cooldown if the update was costly.
  }

  /** Records when the app became withheld, and deletes the record once the app can be read again. */
  #trackWithheld(app: string, topics: readonly Topic<TopicReader>[], sinceMs: number): void {
    const isAppWithheld = topics.some((topic) => hasInitialState(topic) && topic.isWithheld);
    if (!isAppWithheld) this.#withheldSinceMs.delete(app);
    else if (!this.#withheldSinceMs.has(app)) this.#withheldSinceMs.set(app, sinceMs);
  }
}

function hasInitialState(topic: Topic<TopicReader>): boolean {
  return topic.hasInitialState;
}
