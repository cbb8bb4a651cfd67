/** What one reader follows and is owed, and the order in which that goes out: changes, then first states, then the pieces of long texts in turn. */
import { asAppError } from "@patina/base";
import type { FeedOptions, FeedOutput, Wish } from "./source.js";
import type { Edition, Sending, Topic } from "./topic.js";
import type { TopicReader, Topics } from "./topics.js";
import type { Turns, TurnTaker } from "./turns.js";
import type { Window } from "./window.js";

export interface OutboxParts {
  readonly options: FeedOptions;
  readonly topics: Topics;
  readonly turns: Turns;
  readonly output: FeedOutput;
  readonly wishOf: (wantsRows: boolean) => Wish;
  readonly end: () => void;
}

/** The reader has named the app, or follows all apps. */
type Reason = "records" | "rows" | "listed";

interface Following {
  reason: Reason;
  /** Undefined until its first turn, since a request has to be cheap. */
  topic: Topic<TopicReader> | undefined;
  has: Edition | undefined;
  /** The reader waits for a reply, even if nothing has changed. */
  mustTell: boolean;
}

interface Transfer extends Sending {
  readonly text: readonly string[];
  sent: number;
  /** The oldest change that it brings, and the oldest that it lacks. */
  readonly sinceMs: number;
  changedMs: number | undefined;
}

/** A reader of all apps that has missed more starts over. */
const CHANGED_MAX = 1_000_000;
const TURN_APPS = 16;
const TURN_PIECES = 2;
/** So few first states are somebody's first question, and do not wait for those of readers that load thousands. */
const URGENT_FIRSTS_MAX = 4;
/** Lines may exceed the window by this much, so that they pass pieces. After as many characters of lines, a piece goes anyway. */
const HEADROOM_CHARS = 64 << 10;
/** While so many long texts are in memory, the loading of all apps puts further large ones off. */
const LOADING_TRANSFERS_MAX = 4;
const KEPT_MACHINES_MIN = 200;
const FULL_RETRY_MS = 10;

export class Outbox implements TopicReader, TurnTaker {
  /** Undefined for a reader of 0.2.0, which confirms nothing. */
  window: Window | undefined;
  readonly #parts: OutboxParts;
  readonly #following = new Map<string, Following>();
  /** By app, the time of its oldest unsent change. The oldest come first in `#changed`, which `#late` would spoil. */
  readonly #changed = new Map<string, number>();
  readonly #late = new Map<string, number>();
  readonly #firsts = new Set<string>();
  readonly #transfers = new Map<string, Transfer>();
  /** Apps that the request for all has yet to send; undefined before their list and after `whole`. */
  #loading: Set<string> | undefined;
  readonly #putOff = new Set<string>();
  #named = 0;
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

  /** With the time of their oldest unsent change. An app may come several times. */
  *lateApps(): Iterable<readonly [string, number]> {
    yield* this.#late;
    for (const [app, { sinceMs }] of this.#transfers) yield [app, sinceMs];
    for (const [app, sinceMs] of this.#parts.topics.waiting())
      if (sinceMs !== undefined && this.wants(app)) yield [app, sinceMs];
  }

  wants(app: string): boolean {
    return this.#isListing || this.#following.has(app);
  }

  follow(app: string, wantsRows: boolean): void {
    const { appsMax } = this.#parts.options;
    const known = this.#following.get(app);
    const isNew = (known?.reason ?? "listed") === "listed";
    if (isNew && this.#named >= appsMax) return this.#refuse(app, `${appsMax} apps are followed on this connection`);
    const following = known ?? this.#add(app);
    if (isNew) this.#countNamed(following, 1);
    [following.reason, following.mustTell] = [wantsRows ? "rows" : "records", true];
    this.mayBegin(app);
  }

  drop(app: string): void {
    const following = this.#following.get(app);
    if (following === undefined || following.reason === "listed") return;
    this.#countNamed(following, -1);
    following.reason = "listed";
    if (!this.#isListing || (following.has?.isBase !== true && !this.#transfers.has(app))) this.#remove(app, following);
  }

  /** Begins or ends the following of all apps. `load` has to follow a beginning. */
  list(isAll: boolean): void {
    const { listers } = this.#parts.topics;
    this.#loading = undefined;
    this.#putOff.clear();
    if (isAll === this.#isListing) return;
    if (isAll) listers.add(this);
    else listers.delete(this);
    for (const [app, following] of this.#following) {
      if (following.reason === "records") this.mayBegin(app); // Its form changes.
      if (following.reason === "listed") this.#remove(app, following);
    }
  }

  load(apps: Iterable<string>): void {
    this.#loading = new Set(apps);
    this.wake();
  }

  changed(app: string, sinceMs: number, isLate: boolean): void {
    const transfer = this.#transfers.get(app);
    if (transfer !== undefined) return void (transfer.changedMs ??= sinceMs);
    if (this.#changed.has(app) || this.#late.has(app)) return;
    (isLate ? this.#late : this.#changed).set(app, sinceMs);
    if (this.#changed.size > CHANGED_MAX) return this.#parts.end();
    this.#parts.turns.ask(this, true);
  }

  mayBegin(app: string): void {
    this.#firsts.add(app);
    this.#parts.turns.ask(this, this.#firsts.size <= URGENT_FIRSTS_MAX);
  }

  /** For a question: sends what is held back of a followed app, as far as one line can. */
  flush(app: string): "sent" | "owed" | "unfollowed" {
    if ((this.#following.get(app)?.reason ?? "listed") === "listed") return "unfollowed";
    this.#parts.topics.hurry(app);
    if (this.#firsts.has(app) || this.#changed.has(app) || this.#late.has(app)) this.#push(app);
    if (!this.#following.has(app)) return "unfollowed"; // It was refused.
    return this.#transfers.has(app) ? "owed" : "sent";
  }

  send(line: string): void {
    const { output } = this.#parts;
    output.send(line);
    this.#charsSincePiece += line.length;
    const mark = this.window?.count(line.length);
    if (mark !== undefined) output.send(`{"mark":${mark}}`);
  }

  /** Asks for the turns that it can use now. */
  wake(): void {
    const { options, output, turns } = this.#parts;
    const isUrgent = this.#changed.size + this.#late.size > 0 || this.#hasUrgentFirsts;
    const hasBulk = this.#firsts.size > 0 || this.#mayLoad || (this.#transfers.size > 0 && this.#hasRoomForPiece);
    if ((!isUrgent && !hasBulk) || this.#room <= -HEADROOM_CHARS) return; // A confirmation wakes it.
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

  takeTurn(isUrgent: boolean): void {
    const hasRoom = (): boolean => this.#room > -HEADROOM_CHARS && !this.#parts.output.isFull();
    for (let pieces = 0; !isUrgent && pieces < TURN_PIECES && hasRoom() && this.#hasRoomForPiece; pieces++)
      this.#sendPiece();
    for (let apps = 0; apps < TURN_APPS && hasRoom(); apps++) {
      const [changed] = this.#late.size > 0 ? this.#late.keys() : this.#changed.keys();
      const [first] = !isUrgent || this.#hasUrgentFirsts ? this.#firsts : [];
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
    for (const following of this.#following.values()) {
      if (following.reason !== "listed") this.#countNamed(following, -1);
      this.#leaveTopic(following);
    }
    for (const queue of [this.#following, this.#changed, this.#late, this.#firsts, this.#putOff, this.#transfers])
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
    return this.#firsts.size > 0 && this.#firsts.size <= URGENT_FIRSTS_MAX;
  }

  /** Whether the next app, or `whole`, may go. That has to follow the first state of every app. */
  get #mayLoad(): boolean {
    if (this.#loading === undefined || this.#room <= -HEADROOM_CHARS / 2) return false;
    if (this.#loading.size > 0) return true;
    if (this.#putOff.size > 0) return this.#transfers.size < LOADING_TRANSFERS_MAX;
    return [...this.#transfers.keys()].every((app) => this.#following.get(app)?.mustTell !== true);
  }

  /** False if nothing could be done. */
  #loadNext(): boolean {
    if (this.#loading === undefined || !this.#mayLoad) return false;
    const queue = this.#loading.size > 0 ? this.#loading : this.#putOff;
    const [app] = queue;
    if (app === undefined) {
      this.#loading = undefined;
      this.send('{"whole":true}');
      return false;
    }
    queue.delete(app);
    const following = this.#following.get(app) ?? this.#add(app);
    following.mustTell = true;
    const isBusy = this.#transfers.size >= LOADING_TRANSFERS_MAX && !this.#transfers.has(app);
    if (isBusy && this.#topicOf(app, following)?.isLarge() === true) this.#putOff.add(app);
    else this.#push(app);
    return true;
  }

  #add(app: string): Following {
    const following: Following = {
      reason: "listed",
      topic: undefined,
      has: undefined,
      mustTell: true,
    };
    this.#following.set(app, following);
    return following;
  }

  #countNamed({ topic }: Following, by: 1 | -1): void {
    this.#named += by;
    if (topic !== undefined) topic.followers += by;
  }

  #remove(app: string, following: Following): void {
    this.#forget(app, following);
    this.#leaveTopic(following);
    this.#following.delete(app);
  }

  #forget(app: string, following: Following): void {
    if (this.#transfers.delete(app) || following.has?.isBase === true) this.send(JSON.stringify({ forget: app }));
    following.has = undefined;
  }

  #leaveTopic({ topic }: Following): void {
    if (topic === undefined) return;
    this.#parts.topics.leave(topic, this);
    this.#parts.options.source.release?.(topic.app, topic.wish, this);
  }

  #refuse(app: string, failure: string): void {
    this.send(JSON.stringify({ app, failure }));
  }

  /** Undefined if the source refuses. */
  #topicOf(app: string, following: Following): Topic<TopicReader> | undefined {
    const { options, topics, wishOf } = this.#parts;
    const { reason, topic: former } = following;
    const wish = wishOf(reason !== "records" || this.#isListing);
    if (former?.wish.key === wish.key) return former;
    try {
      options.source.hold?.(app, wish, this);
      this.#forget(app, following);
      this.#leaveTopic(following);
      const topic = topics.join(app, wish, this);
      if (reason !== "listed") topic.followers++;
      if (reason !== "listed" && former !== undefined) former.followers--;
      return Object.assign(following, { topic, mustTell: true }).topic;
    } catch (thrown) {
      this.drop(app);
      this.#refuse(app, asAppError(thrown).message);
      return undefined;
    }
  }

  #push(app: string, changedMs?: number): void {
    const nowMs = this.#parts.options.clock.monotonicMs();
    const sinceMs = changedMs ?? this.#changed.get(app) ?? this.#late.get(app) ?? nowMs;
    for (const queue of [this.#changed, this.#late, this.#firsts]) queue.delete(app);
    const following = this.#following.get(app) ?? (this.#isListing ? this.#add(app) : undefined);
    const topic = following && this.#topicOf(app, following);
    if (following === undefined || topic === undefined || this.#transfers.has(app)) return;
    if (this.#parts.output.take !== undefined) return this.#handOver(app, following, topic);
    const sending = topic.next(following.has, following.mustTell);
    if (sending === undefined) return;
    const { text, isEarlier } = sending;
    if (typeof text === "string") {
      this.send(text);
      return this.#arrived(app, following, sending.edition);
    }
    this.#transfers.set(app, { ...sending, text, sent: 0, sinceMs, changedMs: isEarlier ? sinceMs : undefined });
    this.#parts.turns.ask(this, false);
  }

  #handOver(app: string, following: Following, topic: Topic<TopicReader>): void {
    const edition = topic.news(following.has, following.mustTell);
    if (edition === undefined) return;
    this.#parts.output.take?.(edition.reply);
    this.#arrived(app, following, edition);
  }

  #arrived(app: string, following: Following, edition: Edition): void {
    [following.has, following.mustTell] = [edition, false];
    // A large app keeps its topic also for a reader without patches, since the topic knows how long the app has to rest.
    const isSmall = !edition.isBase && (following.topic?.machines ?? 0) < KEPT_MACHINES_MIN;
    if (following.reason === "listed" && isSmall) this.#remove(app, following);
  }

  #sendPiece(): void {
    const [next] = this.#transfers;
    if (next === undefined) return;
    const [app, transfer] = next;
    this.#transfers.delete(app);
    this.send(transfer.text[transfer.sent++] ?? "");
    this.#charsSincePiece = 0;
    if (transfer.sent < transfer.text.length) return void this.#transfers.set(app, transfer);
    this.send(JSON.stringify({ piece: app, text: "", end: transfer.isEarlier ? "base" : "state" }));
    const following = this.#following.get(app);
    if (following !== undefined && transfer.isEarlier) [following.has, following.mustTell] = [transfer.edition, true];
    else if (following !== undefined) this.#arrived(app, following, transfer.edition);
    if (transfer.changedMs !== undefined) this.#push(app, transfer.changedMs);
  }
}
