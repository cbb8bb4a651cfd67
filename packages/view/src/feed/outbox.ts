/**
 * Tracks one subscriber's apps and unsent updates, and decides the order in which a feed sends them. Changes go first,
 * and then the initial states of newly subscribed apps. Long messages come last, and are sent in pieces that take
 * turns, so that a large app does not delay the others. A subscriber either names each app that it wants, or subscribes
 * to all apps ("listing").
 */
import { asAppError } from "@patina/base";
import type { FeedOptions, FeedOutput, AppFormat } from "./source.js";
import type { AppVersion, OutgoingUpdate, Topic } from "./topic.js";
import type { TopicReader, Topics } from "./topics.js";
import type { Turns, TurnTaker } from "./turns.js";
import type { SendWindow } from "./window.js";

export interface OutboxParts {
  readonly options: FeedOptions;
  readonly topics: Topics;
  readonly turns: Turns;
  readonly output: FeedOutput;
  readonly formatOf: (wantsRows: boolean) => AppFormat;
  readonly end: () => void;
}

/**
 * `records` and `rows` mean that the subscriber named the app, and wants short records or whole rows. `listed` means
 * that it only subscribes to all apps.
 */
type SubscriptionKind = "records" | "rows" | "listed";

interface Subscription {
  reason: SubscriptionKind;
  /** Undefined until the app is first sent, because handling a subscription request has to be cheap. */
  topic: Topic<TopicReader> | undefined;
  /** The version of the app that the subscriber has. */
  has: AppVersion | undefined;
  /** The subscriber is waiting for a reply, even if nothing has changed. */
  mustSend: boolean;
}

/** A long message that is being sent in pieces. */
interface Transfer extends OutgoingUpdate {
  readonly text: readonly string[];
  sent: number;
  /** The time of the oldest change that the message contains. */
  readonly sinceMs: number;
  /** The time of the oldest change that the message lacks, which has to be sent afterwards. */
  changedMs: number | undefined;
}

/** If a subscriber to all apps has more unsent changes than this, it is disconnected and starts over. */
const CHANGED_MAX = 1_000_000;
const TURN_APPS = 16;
const TURN_PIECES = 2;
/**
 * Up to this many initial states probably belong to a client's first lookup, so they do not wait behind subscribers
 * that are loading thousands.
 */
const URGENT_FIRSTS_MAX = 4;
/**
 * Short messages may exceed the send window by this much, so that they overtake pieces. After this many characters of
 * them, one piece is sent anyway.
 */
const HEADROOM_CHARS = 64 << 10;
/** While this many long messages are in memory, a load of all apps defers further large apps. */
const LOADING_TRANSFERS_MAX = 4;
/** An app with at least this many machines keeps its topic after it has been sent; see `#arrived`. */
const KEPT_MACHINES_MIN = 200;
const FULL_RETRY_MS = 10;

export class Outbox implements TopicReader, TurnTaker {
  /** Undefined for a subscriber of 0.2.0, which sends no acknowledgements. */
  window: SendWindow | undefined;
  readonly #parts: OutboxParts;
  readonly #subscriptions = new Map<string, Subscription>();
  /** The time of each app's oldest unsent change, with the oldest first. */
  readonly #changed = new Map<string, number>();
  /** The same for changes that were held back, which would break the order of `#changed`. */
  readonly #late = new Map<string, number>();
  /** The apps whose initial state has yet to be sent. */
  readonly #unsentInitialStates = new Set<string>();
  readonly #transfers = new Map<string, Transfer>();
  /**
   * The apps that a load of all apps has yet to send. Undefined until they are listed, and after `whole` has been sent.
   */
  #loading: Set<string> | undefined;
  /** The large apps that the load has put off, because too many long messages were in memory. */
  readonly #deferred = new Set<string>();
  /** The number of apps that the subscriber has named. */
  #namedCount = 0;
  #charsSincePiece = 0;
  #isRetrying = false;

  constructor(parts: OutboxParts) {
    this.#parts = parts;
  }

  /** How long the oldest change has waited here, apart from those of `lateApps`. */
  lagMs(nowMs: number): number {
    const [oldestMs = nowMs] = this.#changed.values();
    return nowMs - oldestMs;
  }

  /** The delayed apps, each with the time of its oldest unsent change. An app may appear several times. */
  *lateApps(): Iterable<readonly [string, number]> {
    yield* this.#late;
    for (const [app, { sinceMs }] of this.#transfers) yield [app, sinceMs];
    for (const [app, sinceMs] of this.#parts.topics.waiting())
      if (sinceMs !== undefined && this.wants(app)) yield [app, sinceMs];
  }

  wants(app: string): boolean {
    return this.#isListing || this.#subscriptions.has(app);
  }

  follow(app: string, wantsRows: boolean): void {
    const { appsMax } = this.#parts.options;
    const existing = this.#subscriptions.get(app);
    const isNewlyNamed = (existing?.reason ?? "listed") === "listed";
    if (isNewlyNamed && this.#namedCount >= appsMax)
      return this.#refuse(app, `${appsMax} apps are followed on this connection`);
    const subscription = existing ?? this.#add(app);
    if (isNewlyNamed) this.#countNamed(subscription, 1);
    subscription.reason = wantsRows ? "rows" : "records";
    subscription.mustSend = true;
    this.mayBegin(app);
  }

  drop(app: string): void {
    const subscription = this.#subscriptions.get(app);
    if (subscription === undefined || subscription.reason === "listed") return;
    this.#countNamed(subscription, -1);
    subscription.reason = "listed";
    // A subscriber to all apps still gets the app. Its record is kept if patches can build on the version that it has
    // (`isBase`), or if a long message is in progress.
    if (!this.#isListing || (subscription.has?.isBase !== true && !this.#transfers.has(app)))
      this.#remove(app, subscription);
  }

  /** Starts or stops the subscription to all apps. After starting it, call `load`. */
  list(isAll: boolean): void {
    const { listers } = this.#parts.topics;
    this.#loading = undefined;
    this.#deferred.clear();
    if (isAll === this.#isListing) return;
    if (isAll) listers.add(this);
    else listers.delete(this);
    for (const [app, subscription] of this.#subscriptions) {
      if (subscription.reason === "records") this.mayBegin(app); // It switches between short records and whole rows.
      if (subscription.reason === "listed") this.#remove(app, subscription);
    }
  }

  load(apps: Iterable<string>): void {
    this.#loading = new Set(apps);
    this.wake();
  }

  /** Queues a change that happened at `sinceMs`. `isLate` is true if the change has been held back. */
  changed(app: string, sinceMs: number, isLate: boolean): void {
    const transfer = this.#transfers.get(app);
    if (transfer !== undefined) return void (transfer.changedMs ??= sinceMs);
    if (this.#changed.has(app) || this.#late.has(app)) return;
    (isLate ? this.#late : this.#changed).set(app, sinceMs);
    if (this.#changed.size > CHANGED_MAX) return this.#parts.end();
    this.#parts.turns.ask(this, true);
  }

  /** Queues the app's initial state. */
  mayBegin(app: string): void {
    this.#unsentInitialStates.add(app);
    this.#parts.turns.ask(this, this.#unsentInitialStates.size <= URGENT_FIRSTS_MAX);
  }

  /**
   * Sends an app's pending update now, before an `ask` is answered. Returns `owed` if the update needs more than one
   * line.
   */
  flush(app: string): "sent" | "owed" | "unfollowed" {
    if ((this.#subscriptions.get(app)?.reason ?? "listed") === "listed") return "unfollowed";
    this.#parts.topics.flush(app);
    if (this.#unsentInitialStates.has(app) || this.#changed.has(app) || this.#late.has(app)) this.#push(app);
    if (!this.#subscriptions.has(app)) return "unfollowed"; // It was refused.
    return this.#transfers.has(app) ? "owed" : "sent";
  }

  send(line: string): void {
    const { output } = this.#parts;
    output.send(line);
    this.#charsSincePiece += line.length;
    const mark = this.window?.count(line.length);
    if (mark !== undefined) output.send(`{"mark":${mark}}`);
  }

  /** Requests turns to send, if anything is waiting and there is room for it. */
  wake(): void {
    const { options, output, turns } = this.#parts;
    const isUrgent = this.#changed.size + this.#late.size > 0 || this.#hasUrgentFirsts;
    const hasBulk =
      this.#unsentInitialStates.size > 0 || this.#mayLoad || (this.#transfers.size > 0 && this.#hasRoomForPiece);
    if ((!isUrgent && !hasBulk) || this.#room <= -HEADROOM_CHARS) return; // The next acknowledgement calls this again.
    if (output.isFull()) {
      if (this.#isRetrying) return;
      this.#isRetrying = true;
      return void options.clock.after(FULL_RETRY_MS, () => {
        this.#isRetrying = false;
        this.wake();
      });
    }
    if (isUrgent) turns.ask(this, true);
    if (hasBulk) turns.ask(this, false);
  }

  /**
   * Sends a few messages. An urgent turn sends changes, and then initial states if only a few are waiting. Any other
   * turn sends pieces of long messages, then initial states, and then continues the load of all apps.
   */
  takeTurn(isUrgent: boolean): void {
    const hasRoom = (): boolean => this.#room > -HEADROOM_CHARS && !this.#parts.output.isFull();
    for (let pieces = 0; !isUrgent && pieces < TURN_PIECES && hasRoom() && this.#hasRoomForPiece; pieces++)
      this.#sendPiece();
    for (let apps = 0; apps < TURN_APPS && hasRoom(); apps++) {
      const [changed] = this.#late.size > 0 ? this.#late.keys() : this.#changed.keys();
      const [first] = !isUrgent || this.#hasUrgentFirsts ? this.#unsentInitialStates : [];
      const app = isUrgent ? (changed ?? first) : first;
      if (app !== undefined) this.#push(app);
      else if (isUrgent || !this.#loadNext()) break;
    }
    this.wake();
  }

  close(): void {
    const { topics, turns } = this.#parts;
    topics.listers.delete(this);
    turns.leave(this);
    for (const subscription of this.#subscriptions.values()) {
      if (subscription.reason !== "listed") this.#countNamed(subscription, -1);
      this.#leaveTopic(subscription);
    }
    for (const queue of [
      this.#subscriptions,
      this.#changed,
      this.#late,
      this.#unsentInitialStates,
      this.#deferred,
      this.#transfers,
    ])
      queue.clear();
    this.#loading = undefined;
  }

  get #isListing(): boolean {
    return this.#parts.topics.listers.has(this);
  }

  get #room(): number {
    return this.window?.room ?? Infinity;
  }

  get #hasRoomForPiece(): boolean {
    return this.#room > 0 || this.#charsSincePiece > HEADROOM_CHARS;
  }

  get #hasUrgentFirsts(): boolean {
    return this.#unsentInitialStates.size > 0 && this.#unsentInitialStates.size <= URGENT_FIRSTS_MAX;
  }

  /** Whether the load may send its next app, or the final `whole`, which has to follow every app's initial state. */
  get #mayLoad(): boolean {
    if (this.#loading === undefined || this.#room <= -HEADROOM_CHARS / 2) return false;
    if (this.#loading.size > 0) return true;
    if (this.#deferred.size > 0) return this.#transfers.size < LOADING_TRANSFERS_MAX;
    return [...this.#transfers.keys()].every((app) => this.#subscriptions.get(app)?.mustSend !== true);
  }

  /** False if nothing could be done. */
  #loadNext(): boolean {
    if (this.#loading === undefined || !this.#mayLoad) return false;
    const queue = this.#loading.size > 0 ? this.#loading : this.#deferred;
    const [app] = queue;
    if (app === undefined) {
      this.#loading = undefined;
      this.send('{"whole":true}');
      return false;
    }
    queue.delete(app);
    const subscription = this.#subscriptions.get(app) ?? this.#add(app);
    subscription.mustSend = true;
    const isBusy = this.#transfers.size >= LOADING_TRANSFERS_MAX && !this.#transfers.has(app);
    if (isBusy && this.#topicOf(app, subscription)?.isLarge() === true) this.#deferred.add(app);
    else this.#push(app);
    return true;
  }

  #add(app: string): Subscription {
    const subscription: Subscription = {
      reason: "listed",
      topic: undefined,
      has: undefined,
      mustSend: true,
    };
    this.#subscriptions.set(app, subscription);
    return subscription;
  }

  #countNamed({ topic }: Subscription, by: 1 | -1): void {
    this.#namedCount += by;
    if (topic !== undefined) topic.followers += by;
  }

  #remove(app: string, subscription: Subscription): void {
    this.#forget(app, subscription);
    this.#leaveTopic(subscription);
    this.#subscriptions.delete(app);
  }

  /** Tells the subscriber to discard the app's partial message and its base for patches, if it has either. */
  #forget(app: string, subscription: Subscription): void {
    if (this.#transfers.delete(app) || subscription.has?.isBase === true) this.send(JSON.stringify({ forget: app }));
    subscription.has = undefined;
  }

  #leaveTopic({ topic }: Subscription): void {
    if (topic === undefined) return;
    this.#parts.topics.leave(topic, this);
    this.#parts.options.source.release?.(topic.app, topic.format, this);
  }

  #refuse(app: string, failure: string): void {
    this.send(JSON.stringify({ app, failure }));
  }

  /**
   * Joins the topic for the app in the subscriber's current format. Returns undefined if the source rejects the
   * subscription.
   */
  #topicOf(app: string, subscription: Subscription): Topic<TopicReader> | undefined {
    const { options, topics, formatOf } = this.#parts;
    const { reason, topic: former } = subscription;
    // A subscriber to all apps always gets whole rows.
    const format = formatOf(reason !== "records" || this.#isListing);
    if (former?.format.key === format.key) return former;
    try {
      options.source.hold?.(app, format, this);
      this.#forget(app, subscription);
      this.#leaveTopic(subscription);
      const topic = topics.join(app, format, this);
      if (reason !== "listed") topic.followers++;
      if (reason !== "listed" && former !== undefined) former.followers--;
      subscription.topic = topic;
      subscription.mustSend = true;
      return topic;
    } catch (thrown) {
      this.drop(app);
      this.#refuse(app, asAppError(thrown).message);
      return undefined;
    }
  }

  /**
   * Takes the app out of the queues, and sends its update, or starts a transfer if the message is long. `changedMs` is
   * the time of a change that arrived during the previous transfer.
   */
  #push(app: string, changedMs?: number): void {
    const nowMs = this.#parts.options.clock.monotonicMs();
    const sinceMs = changedMs ?? this.#changed.get(app) ?? this.#late.get(app) ?? nowMs;
    for (const queue of [this.#changed, this.#late, this.#unsentInitialStates]) queue.delete(app);
    const subscription = this.#subscriptions.get(app) ?? (this.#isListing ? this.#add(app) : undefined);
    const topic = subscription && this.#topicOf(app, subscription);
    if (subscription === undefined || topic === undefined || this.#transfers.has(app)) return;
    if (this.#parts.output.take !== undefined) return this.#handOver(app, subscription, topic);
    const sending = topic.next(subscription.has, subscription.mustSend);
    if (sending === undefined) return;
    const { text, isEarlier } = sending;
    if (typeof text === "string") {
      this.send(text);
      return this.#arrived(app, subscription, sending.version);
    }
    // With `isEarlier`, the pieces hold an older version, so `changedMs` is set to make a patch follow them.
    this.#transfers.set(app, { ...sending, text, sent: 0, sinceMs, changedMs: isEarlier ? sinceMs : undefined });
    this.#parts.turns.ask(this, false);
  }

  /** Passes the state as an object to a subscriber in the same process. */
  #handOver(app: string, subscription: Subscription, topic: Topic<TopicReader>): void {
    const version = topic.versionToSend(subscription.has, subscription.mustSend);
    if (version === undefined) return;
    this.#parts.output.take?.(version.reply);
    this.#arrived(app, subscription, version);
  }

  /** Records that the subscriber has this version. A small app that it has not named is then no longer tracked. */
  #arrived(app: string, subscription: Subscription, version: AppVersion): void {
    subscription.has = version;
    subscription.mustSend = false;
    // A large app keeps its topic even if the subscriber takes no patches, because the topic measures the app's rate
    // limit.
    const isSmall = !version.isBase && (subscription.topic?.machines ?? 0) < KEPT_MACHINES_MIN;
    if (subscription.reason === "listed" && isSmall) this.#remove(app, subscription);
  }

  /** Sends one piece of the first transfer, and moves that transfer to the end of the queue unless it is finished. */
  #sendPiece(): void {
    const [next] = this.#transfers;
    if (next === undefined) return;
    const [app, transfer] = next;
    this.#transfers.delete(app);
    this.send(transfer.text[transfer.sent++] ?? "");
    this.#charsSincePiece = 0;
    if (transfer.sent < transfer.text.length) return void this.#transfers.set(app, transfer);
    // `base` tells the subscriber not to serve this older version, but only to apply the next patch to it.
    this.send(JSON.stringify({ piece: app, text: "", end: transfer.isEarlier ? "base" : "state" }));
    const subscription = this.#subscriptions.get(app);
    if (subscription !== undefined && transfer.isEarlier) {
      subscription.has = transfer.version;
      subscription.mustSend = true;
    } else if (subscription !== undefined) this.#arrived(app, subscription, transfer.version);
    if (transfer.changedMs !== undefined) this.#push(app, transfer.changedMs);
  }
}
