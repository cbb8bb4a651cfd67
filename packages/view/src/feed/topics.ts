/**
 * Decides when the subscribers ("readers") of an agent's feed are told that an app has changed. Those that want the
 * same app in the same format share a topic, which reads the app's state from the feed's source once for all of them.
 *
 * 1. `changed` puts the app into a backlog.
 * 2. When the backlog reaches the app, its topics read it again, and their subscribers queue an update.
 * 3. The app then has a cooldown in proportion to the work that this took. After 50 ms of work, further changes wait
 *    for 200 ms. A large app that changes constantly therefore slows only itself.
 */
import { Backlog } from "../backlog.js";
import type { FeedOptions, AppFormat } from "./source.js";
import { Topic } from "./topic.js";

export interface TopicReader {
  /** The app changed at `sinceMs`. `isLate` is true if the change was held back for longer than those of other apps. */
  changed(app: string, sinceMs: number, isLate: boolean): void;
  /** The source may have the app's first state now. */
  mayBegin(app: string): void;
}

/** An app's cooldown is this multiple of its last update's work, to which each subscriber adds about `READER_MS`. */
const COOLDOWN_FACTOR = 4;
const READER_MS = 0.04;
/** A shorter cooldown is skipped, because the backlog's pause for all apps covers it. */
const COOLDOWN_MIN_MS = 20;
/** On an overloaded host all work is slow, so only an app that is really large gets a cooldown of seconds. */
const COOLDOWN_MAX_MS = { usual: 400, large: 4000 };
const LARGE_MACHINES = 5000;

/** The value of an app in `#coolingDown` until it changes again. */
const NO_CHANGE_WAITING = undefined;

function hasInitialState(topic: Topic<TopicReader>): boolean {
  return topic.isRead;
}

export class Topics {
  /** The subscribers to all apps. */
  readonly listers = new Set<TopicReader>();
  readonly #options: FeedOptions;
  readonly #byApp = new Map<string, readonly Topic<TopicReader>[]>();
  readonly #backlog: Backlog;
  /** The apps in their cooldown, each with the time of its first waiting change, if it has one. */
  readonly #coolingDown = new Map<string, number | undefined>();
  /**
   * The apps whose subscribers keep an earlier state while the source waits for another region, each with the time of
   * its first change since.
   */
  readonly #withheld = new Map<string, number>();

  constructor(options: FeedOptions) {
    this.#options = options;
    this.#backlog = new Backlog({
      clock: options.clock,
      rests: true, // The backlog pauses between its rounds, but passes on an isolated change at once.
      work: (app, sinceMs) => this.#passOnChange(app, sinceMs, false),
    });
  }

  /** How long the oldest change has waited, apart from those of `waiting`. */
  get lagMs(): number {
    return this.#backlog.lagMs;
  }

  /** The apps that are cooling down or withheld, each with the time of its first waiting change. */
  *waiting(): Iterable<readonly [string, number | undefined]> {
    yield* this.#coolingDown;
    yield* this.#withheld;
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
    if (!topic.readers.delete(reader) || topic.readers.size > 0) return;
    const others = this.#byApp.get(topic.app)?.filter((it) => it !== topic) ?? [];
    if (!others.some(({ isWithheld }) => isWithheld)) this.#withheld.delete(topic.app);
    if (others.length === 0) this.#byApp.delete(topic.app);
    else this.#byApp.set(topic.app, others);
  }

  /** Queues a change. It does not read the app, because the change may be only half applied. */
  changed(app: string): void {
    const topics = this.#byApp.get(app) ?? [];
    // On a router, an app's initial state arrives as a change, and must not wait for a pause.
    // Its subscribers are therefore told at once, and only updates go through the backlog.
    for (const topic of topics) {
      if (!hasInitialState(topic)) for (const reader of topic.readers) reader.mayBegin(app);
    }
    const needsUpdate = this.listers.size > 0 || topics.some(hasInitialState);
    if (!needsUpdate) return;
    if (this.#coolingDown.has(app)) {
      const firstChangeMs = this.#coolingDown.get(app) ?? this.#options.clock.monotonicMs();
      this.#coolingDown.set(app, firstChangeMs);
    } else {
      this.#backlog.add(app);
    }
  }

  changedAll(): void {
    for (const app of this.#byApp.keys()) this.changed(app);
  }

  /** Passes on a waiting change immediately, because a subscriber has asked for the app's current state. */
  flush(app: string): void {
    const sinceMs = this.#backlog.take(app) ?? this.#coolingDown.get(app);
    if (sinceMs !== undefined) this.#passOnChange(app, sinceMs, true);
  }

  close(): void {
    this.#backlog.clear();
    this.#coolingDown.clear();
  }

  /** Reads a changed app again, notifies its subscribers, and starts its cooldown if the work was costly. */
  #passOnChange(app: string, sinceMs: number, isLate: boolean): void {
    const topics = this.#byApp.get(app) ?? [];
    let workMs = 0;
    for (const topic of topics) {
      if (hasInitialState(topic)) topic.read();
      for (const reader of topic.readers) reader.changed(app, sinceMs, isLate);
      workMs += topic.workedMs + topic.readers.size * READER_MS;
      topic.workedMs = 0;
    }
    this.#updateWithheld(app, topics, sinceMs);
    for (const reader of this.listers) reader.changed(app, sinceMs, isLate);
    this.#startCooldown(app, topics, workMs);
  }

  /** A topic `isWithheld` if reading it gave no new state, for example because a router still waits for a region. */
  #updateWithheld(app: string, topics: readonly Topic<TopicReader>[], sinceMs: number): void {
    const keepsEarlierState = topics.some((topic) => hasInitialState(topic) && topic.isWithheld);
    if (!keepsEarlierState) this.#withheld.delete(app);
    else if (!this.#withheld.has(app)) this.#withheld.set(app, sinceMs);
  }

  #startCooldown(app: string, topics: readonly Topic<TopicReader>[], workMs: number): void {
    const size = topics.some(({ machines }) => machines >= LARGE_MACHINES) ? "large" : "usual";
    const cooldownMs = Math.min(COOLDOWN_MAX_MS[size], workMs * COOLDOWN_FACTOR);
    const wasCoolingDown = this.#coolingDown.has(app);
    if (!wasCoolingDown && cooldownMs < COOLDOWN_MIN_MS) return;
    this.#coolingDown.set(app, NO_CHANGE_WAITING);
    // If `flush` has interrupted a cooldown, its timer is still running.
    if (!wasCoolingDown) this.#options.clock.after(cooldownMs, () => this.#endCooldown(app));
  }

  #endCooldown(app: string): void {
    const sinceMs = this.#coolingDown.get(app);
    this.#coolingDown.delete(app);
    if (sinceMs !== undefined) this.#passOnChange(app, sinceMs, true);
  }
}
