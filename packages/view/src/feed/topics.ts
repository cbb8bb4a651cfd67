/**
 * Decides when the agents that subscribe to an app at this agent (`readers`) hear of the app's changes.
 *
 * Changes wait briefly, so that a deployment causes a few updates instead of one per machine. Most apps wait in one
 * shared queue, the backlog. An app whose last update was costly waits for a cooldown of its own, so that it does not
 * hold up the others. After either wait, `#passOnChange` reads the app and notifies the subscribers.
 */
import { Backlog } from "../backlog.ts";
import type { Clock } from "../clock.ts";
import type { AppFormat, FeedOptions } from "./source.ts";
import { Topic, type TopicReader } from "./topic.ts";

/** The estimated work that each subscriber adds to an update. */
const READER_MS = 0.04;

const COOLDOWN_FACTOR = 4;
/** A shorter cooldown is skipped, because the feed pauses between its rounds of updates anyway. */
const COOLDOWN_MIN_MS = 20;
/** On an overloaded host all work is slow, so only an app that is really large gets a cooldown of seconds. */
const COOLDOWN_MAX_MS = { usual: 400, large: 4000 };
const LARGE_MACHINES = 5000;

export class Topics {
  /** The subscribers to all apps. They hear of every app's changes, even without joining the app's topic. */
  readonly listers = new Set<TopicReader>();
  readonly #options: FeedOptions;
  readonly #byApp = new Map<string, readonly Topic[]>();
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

  join(app: string, format: AppFormat, reader: TopicReader): Topic {
    const topics = this.#byApp.get(app) ?? [];
    const topic = topics.find((it) => it.format.key === format.key) ?? new Topic(app, format, this.#options);
    const isNewTopic = topic.readers.size === 0;
    if (isNewTopic) this.#byApp.set(app, [...topics, topic]);
    topic.readers.add(reader);
    return topic;
  }

  leave(topic: Topic, reader: TopicReader): void {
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
      if (!topic.hasInitialState) for (const reader of topic.readers) reader.queueInitialState(app);
    }
    const isUpdateWanted = this.listers.size > 0 || topics.some((topic) => topic.hasInitialState);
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
      if (topic.hasInitialState) topic.read();
      for (const reader of topic.readers) reader.queueChange(app, sinceMs, isLate);
      workMs += topic.workedMs + topic.readers.size * READER_MS;
      topic.workedMs = 0;
    }
    this.#trackWithheld(app, topics, sinceMs);
    for (const reader of this.listers) reader.queueChange(app, sinceMs, isLate);
    this.#cooldowns.noteUpdate(app, workMs, topics);
  }

  /** Records when the app became withheld, and deletes the record once the app can be read again. */
  #trackWithheld(app: string, topics: readonly Topic[], sinceMs: number): void {
    const isAppWithheld = topics.some((topic) => topic.hasInitialState && topic.isWithheld);
    if (!isAppWithheld) this.#withheldSinceMs.delete(app);
    else if (!this.#withheldSinceMs.has(app)) this.#withheldSinceMs.set(app, sinceMs);
  }
}

/**
 * Throttles the updates that an agent sends about a costly app. After an update that took 50 ms of work, the app cools
 * down for 200 ms, and its changes are held until then, unless a subscriber demands them earlier. A large app that
 * changes constantly thus slows only itself.
 */
class Cooldowns {
  /** Each app that is cooling down, with the time of its first held change, or undefined if it has not changed. */
  readonly heldSinceByApp = new Map<string, number | undefined>();
  readonly #clock: Clock;
  readonly #releaseChange: (app: string, heldSinceMs: number) => void;

  constructor(clock: Clock, releaseChange: (app: string, heldSinceMs: number) => void) {
    this.#clock = clock;
    this.#releaseChange = releaseChange;
  }

  has(app: string): boolean {
    return this.heldSinceByApp.has(app);
  }

  /** Call it after each update of an app. It starts a cooldown if the update was costly. */
  noteUpdate(app: string, workMs: number, topics: readonly Topic[]): void {
    if (this.has(app)) {
      // A subscriber has demanded the held change early. The cooldown continues with its original timer.
      this.heldSinceByApp.set(app, undefined);
      return;
    }
    const cooldownMs = cooldownAfter(workMs, topics);
    if (cooldownMs < COOLDOWN_MIN_MS) return;
    this.heldSinceByApp.set(app, undefined);
    this.#clock.after(cooldownMs, () => this.#end(app));
  }

  /** Call it when an app changes during its cooldown. */
  holdChange(app: string): void {
    const firstChangeMs = this.heldSinceByApp.get(app) ?? this.#clock.monotonicMs();
    this.heldSinceByApp.set(app, firstChangeMs);
  }

  #end(app: string): void {
    const heldSinceMs = this.heldSinceByApp.get(app);
    this.heldSinceByApp.delete(app);
    if (heldSinceMs !== undefined) this.#releaseChange(app, heldSinceMs);
  }

  clear(): void {
    this.heldSinceByApp.clear();
  }
}

function cooldownAfter(workMs: number, topics: readonly Topic[]): number {
  const size = topics.some(({ machines }) => machines >= LARGE_MACHINES) ? "large" : "usual";
  return Math.min(COOLDOWN_MAX_MS[size], workMs * COOLDOWN_FACTOR);
}
