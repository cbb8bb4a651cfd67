/** The topics of a feed, and when their changes go out. Each app rests after its own work, so a busy large app slows only itself. */
import { Backlog } from "../backlog.js";
import type { FeedOptions, Wish } from "./source.js";
import { Topic } from "./topic.js";

export interface TopicReader {
  /** The app has changed at this time. `isLate` if it has waited longer than other apps do. */
  changed(app: string, sinceMs: number, isLate: boolean): void;
  /** The source may have the app's first state now. */
  mayBegin(app: string): void;
}

/** An app rests so many times as long as its last change took, of which each reader's connection takes about `READER_MS`. */
const REST_FACTOR = 4;
const READER_MS = 0.04;
/** A shorter rest is covered by that of all apps. */
const REST_MIN_MS = 20;
/** On a starved host any work takes long, so only an app that is large enough to explain that rests for seconds. */
const REST_MAX_MS = { usual: 400, large: 4000 };
const LARGE_MACHINES = 5000;

export class Topics {
  /** Readers of all apps. */
  readonly listers = new Set<TopicReader>();
  readonly #options: FeedOptions;
  readonly #byApp = new Map<string, readonly Topic<TopicReader>[]>();
  readonly #changed: Backlog;
  /** Apps that rest, with the time of the first change that waits. */
  readonly #resting = new Map<string, number | undefined>();
  /** Apps whose readers keep an earlier state while the source waits for a further region, with the time of the first change since. */
  readonly #withheld = new Map<string, number>();

  constructor(options: FeedOptions) {
    this.#options = options;
    this.#changed = new Backlog({
      clock: options.clock,
      rests: true,
      work: (app, sinceMs) => this.#release(app, sinceMs, false),
    });
  }

  /** How long the oldest change has waited, apart from those of `waiting`. */
  get lagMs(): number {
    return this.#changed.lagMs;
  }

  /** Apps that rest or are withheld, with the time of the first change that waits. */
  *waiting(): Iterable<readonly [string, number | undefined]> {
    yield* this.#resting;
    yield* this.#withheld;
  }

  join(app: string, wish: Wish, reader: TopicReader): Topic<TopicReader> {
    const topics = this.#byApp.get(app) ?? [];
    const topic = topics.find((it) => it.wish.key === wish.key) ?? new Topic<TopicReader>(app, wish, this.#options);
    if (topic.readers.size === 0) this.#byApp.set(app, [...topics, topic]);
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

  /** It reads nothing, since the change may be half applied. */
  changed(app: string): void {
    const topics = this.#byApp.get(app) ?? [];
    // A router's first word comes as a change, and must not wait for a rest.
    for (const { isRead, readers } of topics) if (!isRead) for (const reader of readers) reader.mayBegin(app);
    if (this.listers.size === 0 && !topics.some(({ isRead }) => isRead)) return;
    if (!this.#resting.has(app)) this.#changed.add(app);
    else this.#resting.set(app, this.#resting.get(app) ?? this.#options.clock.monotonicMs());
  }

  changedAll(): void {
    for (const app of this.#byApp.keys()) this.changed(app);
  }

  /** Passes on a change that waits, for a question. */
  hurry(app: string): void {
    const sinceMs = this.#changed.take(app) ?? this.#resting.get(app);
    if (sinceMs !== undefined) this.#release(app, sinceMs, true);
  }

  close(): void {
    this.#changed.clear();
    this.#resting.clear();
  }

  #release(app: string, sinceMs: number, isLate: boolean): void {
    const topics = this.#byApp.get(app) ?? [];
    let workMs = 0;
    for (const topic of topics) {
      if (topic.isRead) topic.read();
      for (const reader of topic.readers) reader.changed(app, sinceMs, isLate);
      workMs += topic.workedMs + topic.readers.size * READER_MS;
      topic.workedMs = 0;
    }
    if (!topics.some(({ isRead, isWithheld }) => isRead && isWithheld)) this.#withheld.delete(app);
    else if (!this.#withheld.has(app)) this.#withheld.set(app, sinceMs);
    for (const reader of this.listers) reader.changed(app, sinceMs, isLate);
    const size = topics.some(({ machines }) => machines >= LARGE_MACHINES) ? "large" : "usual";
    const restMs = Math.min(REST_MAX_MS[size], workMs * REST_FACTOR);
    const wasResting = this.#resting.has(app);
    if (wasResting || restMs >= REST_MIN_MS) this.#resting.set(app, undefined);
    if (!wasResting && restMs >= REST_MIN_MS) this.#options.clock.after(restMs, () => this.#endRest(app));
  }

  #endRest(app: string): void {
    const sinceMs = this.#resting.get(app);
    this.#resting.delete(app);
    if (sinceMs !== undefined) this.#release(app, sinceMs, true);
  }
}
