/**
 * Decides which app's state an agent sends next to one subscriber, so that a change of a small app does not wait behind
 * an app with 10,000 machines. The outbox queues the apps, and asks a scheduler for turns, in each of which it sends a
 * few messages. Changes get `urgent` turns, and large amounts of data get `bulk` turns.
 *
 * The queue holds only names. When an app's turn comes, its message is fetched from the app's `Topic`, which all
 * subscribers share. A message that is too long to send at once becomes a transfer, and goes out piece by piece.
 */
import { FullLoad } from "./full-load.js";
import { PacedOutput } from "./paced-output.js";
import type { FeedOutput } from "./source.js";
import { type Subscription, type SubscriptionContext, Subscriptions } from "./subscriptions.js";
import type { Topic } from "./topic.js";
import type { TopicReader } from "./topics.js";
import { Transfers } from "./transfers.js";
import type { TurnKind, Turns, TurnTaker } from "./turns.js";
import { UpdateQueue } from "./update-queue.js";

export interface OutboxContext extends SubscriptionContext {
  readonly turns: Turns;
  readonly output: FeedOutput;
  /** Disconnects the subscriber. */
  readonly end: () => void;
}

const TURN_APPS = 16;
const TURN_PIECES = 2;
const FULL_RETRY_MS = 10;

export class Outbox implements TopicReader, TurnTaker {
  /** Wraps the connection, and limits the data that the subscriber has not acknowledged yet. */
  readonly pacedOutput: PacedOutput;
  /** The subscriber asks for apps by name (`isNamed`), or for all apps (`isListing`). */
  readonly subscriptions: Subscriptions;
  readonly #context: OutboxContext;
  readonly #queue = new UpdateQueue();
  readonly #transfers: Transfers;
  /** Goes through every app once, for a subscriber that wants all apps. */
  readonly #fullLoad: FullLoad;
  #isWakeScheduled = false;

  constructor(context: OutboxContext) {
    this.#context = context;
    this.pacedOutput = new PacedOutput(context.output);
    this.#transfers = new Transfers(this.pacedOutput);
    this.subscriptions = new Subscriptions(context, this, this.pacedOutput, this.#transfers);
    this.#fullLoad = new FullLoad(this.pacedOutput, this.subscriptions, this.#transfers, (app) => this.#sendApp(app));
  }

  /** Queues a change that happened at `sinceMs`. `isLate` is true if the change has been held back. */
  changed(app: string, sinceMs: number, isLate: boolean): void {
    const transfer = this.#transfers.byApp.get(app);
    if (transfer !== undefined) {
      transfer.changedMs ??= sinceMs; // The change is sent when the transfer finishes.
      return;
    }
    if (this.#queue.hasChange(app)) return;
    this.#queue.addChange(app, sinceMs, isLate);
    if (this.#queue.isOverflowing) return this.#context.end();
    this.#context.turns.ask(this, "urgent");
  }

  /** Queues the initial state of a newly subscribed app. It counts as urgent if only a few are waiting. */
  mayBegin(app: string): void {
    this.#queue.addInitialState(app);
    this.#context.turns.ask(this, this.#queue.hasUrgentInitialStates ? "urgent" : "bulk");
  }

  /** Starts or stops the subscription to all apps. After starting it, call `load`. */
  followAll(isAll: boolean): void {
    this.#fullLoad.cancel();
    this.subscriptions.setListing(isAll);
  }

  load(apps: Iterable<string>): void {
    this.#fullLoad.start(apps);
    this.wake();
  }

  takeTurn(kind: TurnKind): void {
    if (kind === "urgent") this.#sendUrgent();
    else this.#sendBulk();
    this.wake();
  }

  /** Requests turns to send, if anything is waiting and there is room for it. */
  wake(): void {
    const { output, turns } = this.#context;
    const hasUrgent = this.#queue.hasUrgentApps;
    const canSendPiece = this.#transfers.byApp.size > 0 && this.pacedOutput.hasRoomForPiece;
    const hasBulk = this.#queue.hasInitialStates || this.#fullLoad.canAdvance || canSendPiece;
    if (!hasUrgent && !hasBulk) return;
    if (!this.pacedOutput.hasRoomForUpdate) return; // The next acknowledgement calls this again.
    if (output.isFull()) return this.#wakeLater();
    if (hasUrgent) turns.ask(this, "urgent");
    if (hasBulk) turns.ask(this, "bulk");
  }

  /** Sends an app's pending update without waiting for a turn, because the subscriber asks for its current state. */
  flush(app: string): "sent" | "in-transfer" | "unfollowed" {
    if (!this.subscriptions.isNamed(app)) return "unfollowed";
    // The topic may be holding a change back.
    this.#context.topics.flush(app);
    if (this.#queue.has(app)) this.#sendApp(app);
    if (this.subscriptions.get(app) === undefined) return "unfollowed"; // `#sendApp` has refused the subscription.
    return this.#transfers.byApp.has(app) ? "in-transfer" : "sent";
  }

  wants(app: string): boolean {
    return this.subscriptions.isListing || this.subscriptions.get(app) !== undefined;
  }

  /** How long the oldest change has waited here, apart from those of `lateApps`. */
  lagMs(nowMs: number): number {
    return this.#queue.lagMs(nowMs);
  }

  /** The delayed apps, each with the time of its oldest unsent change. An app may appear several times. */
  *lateApps(): Iterable<readonly [string, number]> {
    yield* this.#queue.lateChanges;
    for (const [app, { sinceMs }] of this.#transfers.byApp) yield [app, sinceMs];
    for (const [app, sinceMs] of this.#context.topics.waiting())
      if (sinceMs !== undefined && this.wants(app)) yield [app, sinceMs];
  }

  close(): void {
    this.#context.topics.listers.delete(this);
    this.#context.turns.leave(this);
    this.subscriptions.clear();
    this.#queue.clear();
    this.#transfers.byApp.clear();
    this.#fullLoad.cancel();
  }

  #canSend(): boolean {
    // There are two limits: on the data that is not yet acknowledged, and on the data queued in the connection.
    return this.pacedOutput.hasRoomForUpdate && !this.#context.output.isFull();
  }

  #sendUrgent(): void {
    for (let apps = 0; apps < TURN_APPS && this.#canSend(); apps++) {
      const app = this.#queue.nextUrgentApp();
      if (app === undefined) break;
      this.#sendApp(app);
    }
  }

  #sendBulk(): void {
    for (let pieces = 0; pieces < TURN_PIECES && this.#canSend(); pieces++) {
      if (!this.pacedOutput.hasRoomForPiece) break;
      this.#sendPiece();
    }
    for (let apps = 0; apps < TURN_APPS && this.#canSend(); apps++) {
      const app = this.#queue.nextInitialState();
      if (app !== undefined) this.#sendApp(app);
      else if (!this.#fullLoad.advance()) break;
    }
  }

  /** Takes the app out of the queue, and sends its update, or starts a transfer if the message is long. */
  #sendApp(app: string, changedDuringTransferMs?: number): void {
    const { subscriptions } = this;
    const nowMs = this.#context.options.clock.monotonicMs();
    const queuedMs = this.#queue.remove(app);
    const subscription = subscriptions.isListing ? subscriptions.getOrAdd(app) : subscriptions.get(app);
    if (subscription === undefined) return;
    const topic = subscriptions.joinTopic(app, subscription);
    if (topic === undefined) return; // The subscription was rejected, for example because there are too many.
    if (this.#transfers.byApp.has(app)) return; // The app's previous message has to finish first.
    const unsentSinceMs = changedDuringTransferMs ?? queuedMs ?? nowMs;
    const isInSameProcess = this.#context.output.take !== undefined;
    if (isInSameProcess) this.#passAsObject(app, subscription, topic);
    else this.#sendAsText(app, subscription, topic, unsentSinceMs);
  }

  /** Sends the text that the topic has serialised once for all subscribers. */
  #sendAsText(app: string, subscription: Subscription, topic: Topic<TopicReader>, unsentSinceMs: number): void {
    // There is no update for an unchanged app, unless the subscriber is waiting for a reply (`mustSend`).
    const update = topic.next(subscription.deliveredVersion, subscription.mustSend);
    if (update === undefined) return;
    if (typeof update.text === "string") {
      this.pacedOutput.send(update.text);
      return this.subscriptions.noteDelivered(app, subscription, update.version);
    }
    // The text is too long for one message, and comes in pieces.
    this.#transfers.start(app, update.text, update, unsentSinceMs);
    this.#context.turns.ask(this, "bulk");
  }

  /** A subscriber in this process needs no JSON, and shares the rows with the sender. */
  #passAsObject(app: string, subscription: Subscription, topic: Topic<TopicReader>): void {
    const version = topic.versionToSend(subscription.deliveredVersion, subscription.mustSend);
    if (version === undefined) return;
    this.#context.output.take?.(version.reply);
    this.subscriptions.noteDelivered(app, subscription, version);
  }

  /** Sends one piece. If that finishes a transfer, any change that the transfer lacked follows at once. */
  #sendPiece(): void {
    const finished = this.#transfers.sendNextPiece();
    if (finished === undefined) return;
    const { app, version, isEarlier: wasOutdated, changedMs: changedDuringTransferMs } = finished;
    const subscription = this.subscriptions.get(app);
    if (subscription !== undefined && wasOutdated) {
      // The pieces came from a cache, so the subscriber is still waiting for a patch to the current state.
      subscription.deliveredVersion = version;
      subscription.mustSend = true;
    } else if (subscription !== undefined) {
      this.subscriptions.noteDelivered(app, subscription, version);
    }
    if (changedDuringTransferMs !== undefined) this.#sendApp(app, changedDuringTransferMs);
  }

  #wakeLater(): void {
    if (this.#isWakeScheduled) return;
    this.#isWakeScheduled = true;
    this.#context.options.clock.after(FULL_RETRY_MS, () => {
      this.#isWakeScheduled = false;
      this.wake();
    });
  }
}
