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

/** When the first change that an app's subscribers have not received was made, if there is such a change. */
type WaitingSinceMs = number | undefined;
const NO_CHANGE_WAITING = undefined;

export class Topics {
  /** The subscribers that list all apps. They belong to no topic, and are told of every app's changes. */
  readonly listers = new Set<TopicReader>();
  readonly #options: FeedOptions;
  readonly #byApp = new Map<string, readonly Topic<TopicReader>[]>();
  readonly #backlog: Backlog;
  /** The apps in their cooldown. Their changes wait here instead of in the backlog. */
  readonly #coolingDown = new Map<string, WaitingSinceMs>();
  /**
   * The apps that have changed, but whose new state the source cannot give yet, for example because a router still
   * waits for a region. This map schedules nothing: it only keeps the time of the first change for `waiting`.
   */
  readonly #waitingForSource = new Map<string, number>();

  constructor(options: FeedOptions) {
    this.#options = options;
    this.#backlog = new Backlog({
      clock: options.clock,
      rests: true, // The backlog pauses between its rounds, but passes on an isolated change at once.
      work: (app, sinceMs) => this.#passOnChange(app, sinceMs, "on-time"),
    });
  }

  /** How long the oldest change in the backlog has waited. */
  get lagMs(): number {
    return this.#backlog.lagMs;
  }

  /** The apps whose changes wait outside the backlog, and which `lagMs` therefore does not cover. */
  *waiting(): Iterable<readonly [app: string, WaitingSinceMs]> {
    yield* this.#coolingDown;
    yield* this.#waitingForSource;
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
    const stillWaitsForSource = others.some(({ isWithheld }) => isWithheld);
    if (!stillWaitsForSource) this.#waitingForSource.delete(topic.app);
    if (others.length === 0) this.#byApp.delete(topic.app);
    else this.#byApp.set(topic.app, others);
  }

  /** Step 1: queues a change. It does not read the app, because the change may be only half applied. */
  changed(app: string): void {
    const topics = this.#byApp.get(app) ?? [];
    // On a router, an app's initial state arrives as a change, and must not wait for a pause.
    // Its subscribers are therefore told at once, and only updates go through the backlog.
    for (const topic of topics) {
      if (!hasInitialState(topic)) for (const reader of topic.readers) reader.mayBegin(app);
    }
    const needsUpdate = this.listers.size > 0 || topics.some(hasInitialState);
    if (needsUpdate) this.#queueUpdate(app);
  }

  #queueUpdate(app: string): void {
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
    if (sinceMs !== undefined) this.#passOnChange(app, sinceMs, "late");
  }

  close(): void {
    this.#backlog.clear();
    this.#coolingDown.clear();
  }

  /** Step 2: reads a changed app again, and notifies its subscribers. */
  #passOnChange(app: string, sinceMs: number, timing: "on-time" | "late"): void {
    const isLate = timing === "late";
    const topics = this.#byApp.get(app) ?? [];
    let workMs = 0;
    for (const topic of topics) {
      if (hasInitialState(topic)) topic.read();
      for (const reader of topic.readers) reader.changed(app, sinceMs, isLate);
      workMs += topic.workedMs + topic.readers.size * READER_MS;
      topic.workedMs = 0;
    }
    this.#noteIfWaitingForSource(app, topics, sinceMs);
    for (const reader of this.listers) reader.changed(app, sinceMs, isLate);
    this.#startCooldown(app, topics, workMs);
  }

  /** A topic `isWithheld` if the source could not give its new state. */
  #noteIfWaitingForSource(app: string, topics: readonly Topic<TopicReader>[], sinceMs: number): void {
    const keepsEarlierState = topics.some((topic) => hasInitialState(topic) && topic.isWithheld);
    if (!keepsEarlierState) this.#waitingForSource.delete(app);
    else if (!this.#waitingForSource.has(app)) this.#waitingForSource.set(app, sinceMs);
  }

  /** Step 3: holds back the app's further changes, if this one was costly. */
  #startCooldown(app: string, topics: readonly Topic<TopicReader>[], workMs: number): void {
    const wasCoolingDown = this.#coolingDown.has(app);
    if (wasCoolingDown) {
      // `flush` has passed on the waiting change early. The cooldown continues with its original timer.
      this.#coolingDown.set(app, NO_CHANGE_WAITING);
      return;
    }
    const cooldownMs = cooldownAfter(workMs, topics);
    if (cooldownMs < COOLDOWN_MIN_MS) return;
    this.#coolingDown.set(app, NO_CHANGE_WAITING);
    this.#options.clock.after(cooldownMs, () => this.#endCooldown(app));
  }

  #endCooldown(app: string): void {
    const sinceMs = this.#coolingDown.get(app);
    this.#coolingDown.delete(app);
    if (sinceMs !== undefined) this.#passOnChange(app, sinceMs, "late");
  }
}

function hasInitialState(topic: Topic<TopicReader>): boolean {
  return topic.isRead;
}

function cooldownAfter(workMs: number, topics: readonly Topic<TopicReader>[]): number {
  const size = topics.some(({ machines }) => machines >= LARGE_MACHINES) ? "large" : "usual";
  return Math.min(COOLDOWN_MAX_MS[size], workMs * COOLDOWN_FACTOR);
}
