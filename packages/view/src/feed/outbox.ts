/**
 * Decides which app's state an agent sends next to one subscriber, so that a change of a small app does not wait behind
 * an app with 10,000 machines. The outbox queues the apps, and asks a scheduler for turns, in each of which it sends a
 * few messages. Changes get `urgent` turns, and large amounts of data get `bulk` turns.
 *
 * The queue holds only names, and an app's latest state is fetched when its turn comes. A message that is too long to
 * send at once becomes a "transfer", and goes out piece by piece.
 */
import { PacedOutput } from "./paced-output.ts";
import type { FeedOutput } from "./source.ts";
import { type Subscription, type SubscriptionContext, Subscriptions } from "./subscriptions.ts";
import type { AppVersion, Topic, TopicReader } from "./topic.ts";
import { SLICE_MS, type TurnKind, type Turns, type TurnTaker } from "./turns.ts";
import { UpdateQueue } from "./update-queue.ts";

export interface OutboxContext extends SubscriptionContext {
  readonly turns: Turns;
  readonly output: FeedOutput;
  /** Disconnects the subscriber. */
  readonly end: () => void;
}

/** A transfer runs to its end even if its content is outdated. The missing changes then follow as a patch. */
interface Transfer {
  readonly app: string;
  readonly pieces: readonly string[];
  sentCount: number;
  /** The state of the app that the subscriber has once all pieces have arrived. */
  readonly version: AppVersion;
  /** The pieces were cached for an earlier version of the app, so a patch has to follow them. */
  readonly isEarlier: boolean;
  /** Since when the subscriber has been waiting for this update. */
  readonly sinceMs: number;
  /** Since when the subscriber has been waiting for changes that the pieces lack. Undefined if they lack none. */
  changedMs: number | undefined;
}

/** The most apps, and the most pieces of transfers, that one turn sends. */
const TURN_APPS = 16;
const TURN_PIECES = 2;
const LOADING_TRANSFERS_MAX = 4;
/** How soon sending is tried again while the connection's send queue is full. */
const FULL_RETRY_MS = 10;

export class Outbox implements TopicReader, TurnTaker {
  readonly pacedOutput: PacedOutput;
  readonly subscriptions: Subscriptions;
  readonly #context: OutboxContext;
  readonly #queue = new UpdateQueue();
  #isWakeScheduled = false;
  /** In the order in which the transfers send their next piece. Deleting an entry cancels its transfer. */
  readonly #transfers = new Map<string, Transfer>();
  /** The apps that are left in the first phase of a full load. Undefined while no load is running. */
  #loadRemaining: Set<string> | undefined;
  readonly #loadDeferred = new Set<string>();
  #isLoadPartial = false;

  constructor(context: OutboxContext) {
    this.#context = context;
    this.pacedOutput = new PacedOutput(context.output);
    this.subscriptions = new Subscriptions(context, this, this.pacedOutput, this.#transfers);
  }

  queueChange(app: string, sinceMs: number, isLate: boolean): void {
    const transfer = this.#transfers.get(app);
    if (transfer !== undefined) {
      transfer.changedMs ??= sinceMs; // The change is sent when the transfer finishes.
      return;
    }
    if (this.#queue.hasChange(app)) return;
    this.#queue.addChange(app, sinceMs, isLate);
    if (this.#queue.isOverflowing) return this.#context.end();
    this.#context.turns.requestTurn(this, "urgent");
  }

  /** Queues the initial state of a newly subscribed app. A few initial states are urgent, but many count as bulk. */
  queueInitialState(app: string): void {
    this.#queue.addInitialState(app);
    this.#context.turns.requestTurn(this, this.#queue.hasUrgentInitialStates ? "urgent" : "bulk");
  }

  /** After passing true, call `startFullLoad`. */
  setWantsAllApps(wantsAllApps: boolean): void {
    this.#cancelLoad();
    this.subscriptions.setWantsAllApps(wantsAllApps);
  }

  startFullLoad(apps: Iterable<string>, isPartial: boolean): void {
    this.#isLoadPartial = isPartial;
    this.#loadRemaining = new Set(apps);
    this.wake();
  }

  takeTurn(kind: TurnKind): void {
    if (kind === "urgent") this.#sendUrgent();
    else this.#sendBulk();
    this.wake();
  }

  /** Asks the scheduler for turns, if data is waiting and the connection has room. */
  wake(): void {
    const { output, turns } = this.#context;
    const hasUrgent = this.#queue.hasUrgentApps;
    const canSendPiece = this.#transfers.size > 0 && this.pacedOutput.hasRoomForPiece;
    const hasBulk = this.#queue.hasInitialStates || this.#canAdvanceLoad || canSendPiece;
    if (!hasUrgent && !hasBulk) return;
    if (!this.pacedOutput.hasRoomForUpdate) return; // The subscriber's next acknowledgement calls `wake` again.
    if (output.isFull()) return this.#wakeLater();
    if (hasUrgent) turns.requestTurn(this, "urgent");
    if (hasBulk) turns.requestTurn(this, "bulk");
  }

  #wakeLater(): void {
    if (this.#isWakeScheduled) return;
    this.#isWakeScheduled = true;
    this.#context.options.clock.after(FULL_RETRY_MS, () => {
      this.#isWakeScheduled = false;
      this.wake();
    });
  }

  /**
   * Sends an app's pending update without waiting for a turn, because the subscriber has asked for its current state.
   * Returns `unfollowed` if the app is not subscribed by name, and `in-transfer` if pieces remain to be sent.
   */
  flush(app: string): "sent" | "in-transfer" | "unfollowed" {
    if (!this.subscriptions.isNamed(app)) return "unfollowed";
    // If `topics` is delaying a change of this app, it now calls `queueChange`.
    this.#context.topics.flush(app);
    if (this.#queue.has(app)) this.#sendApp(app);
    if (this.subscriptions.get(app) === undefined) return "unfollowed"; // `#sendApp` has rejected the subscription.
    return this.#transfers.has(app) ? "in-transfer" : "sent";
  }

  wants(app: string): boolean {
    return this.subscriptions.wantsAllApps || this.subscriptions.get(app) !== undefined;
  }

  /** Returns the age of the oldest queued change. Changes that `lateApps` reports do not count. */
  lagMs(nowMs: number): number {
    return this.#queue.lagMs(nowMs);
  }

  /**
   * Yields the delayed apps, each with the time of its oldest unsent change. An app appears once for each cause:
   * - Its change was throttled, and is now queued.
   * - Its transfer is still running.
   * - Its change is still waiting in `topics`.
   */
  *lateApps(): Iterable<readonly [string, number]> {
    yield* this.#queue.lateChanges;
    for (const [app, { sinceMs }] of this.#transfers) yield [app, sinceMs];
    for (const [app, sinceMs] of this.#context.topics.waiting())
      if (sinceMs !== undefined && this.wants(app)) yield [app, sinceMs];
  }

  close(): void {
    this.#context.topics.listers.delete(this); // Ends any subscription to all apps.
    this.#context.turns.leave(this);
    this.subscriptions.clear();
    this.#queue.clear();
    this.#transfers.clear();
    this.#cancelLoad();
  }

  #sendUrgent(): void {
    for (let apps = 0; apps < TURN_APPS && this.#canSend(); apps++) {
      const app = this.#queue.nextUrgentApp();
      if (app === undefined) break;
      this.#sendApp(app);
    }
  }

  #sendBulk(): void {
    const { clock } = this.#context.options;
    const endMs = clock.monotonicMs() + SLICE_MS;
    for (let pieces = 0; pieces < TURN_PIECES && this.#canSend(); pieces++) {
      if (!this.pacedOutput.hasRoomForPiece) break;
      this.#sendPiece();
    }
    for (let apps = 0; apps < TURN_APPS && this.#canSend(); apps++) {
      const app = this.#queue.nextInitialState();
      if (app !== undefined) this.#sendApp(app);
      else if (!this.#advanceLoad()) break;
      // Reading a turn's apps can take many slices, which would starve the requests and the publisher of a new agent.
      if (clock.monotonicMs() >= endMs) break;
    }
  }

  #canSend(): boolean {
    // There are two limits: on the data that is not yet acknowledged, and on the data queued in the connection.
    return this.pacedOutput.hasRoomForUpdate && !this.#context.output.isFull();
  }

  /**
   * Takes the app out of the queue, and sends its update, or starts a transfer if the message is long.
   * `heldBackSinceMs` is the time of a change that was not queued, because it had to wait for the app's last transfer.
   */
  #sendApp(app: string, heldBackSinceMs?: number): void {
    const nowMs = this.#context.options.clock.monotonicMs();
    const queuedMs = this.#queue.remove(app);
    const subscription = this.subscriptions.wantsAllApps
      ? this.subscriptions.getOrAdd(app)
      : this.subscriptions.get(app);
    if (subscription === undefined) return; // The subscriber no longer wants the app.
    const topic = this.subscriptions.joinTopic(app, subscription);
    if (topic === undefined) return; // The subscription was rejected, for example because there are too many.
    if (this.#transfers.has(app)) return; // The app's previous message has to finish first.
    // A transfer records when the wait began, so that this agent can report how far behind the subscriber is.
    const sinceMs = heldBackSinceMs ?? queuedMs ?? nowMs;
    const isInSameProcess = this.#context.output.take !== undefined;
    if (isInSameProcess) this.#passAsObject(app, subscription, topic);
    else this.#sendAsText(app, subscription, topic, sinceMs);
  }

  /** Sends the update as JSON, in one message or as a transfer. */
  #sendAsText(app: string, subscription: Subscription, topic: Topic, sinceMs: number): void {
    // There is no update for an unchanged app, unless the subscriber is waiting for a reply (`mustSend`).
    const update = topic.updateSince(subscription.deliveredVersion, subscription.mustSend);
    if (update === undefined) return;
    if (typeof update.text === "string") {
      this.pacedOutput.send(update.text);
      return this.subscriptions.noteDelivered(app, subscription, update.version);
    }
    const { version, isEarlier } = update;
    // Outdated pieces do not end the subscriber's wait, so the patch that follows them inherits its start time.
    const changedMs = isEarlier ? sinceMs : undefined;
    this.#transfers.set(app, { app, pieces: update.text, sentCount: 0, version, isEarlier, sinceMs, changedMs });
    this.#context.turns.requestTurn(this, "bulk");
  }

  /** Passes the state directly to a subscriber in this process, without serialising or copying the rows. */
  #passAsObject(app: string, subscription: Subscription, topic: Topic): void {
    const version = topic.versionToSend(subscription.deliveredVersion, subscription.mustSend);
    if (version === undefined) return;
    this.#context.output.take?.(version.reply);
    this.subscriptions.noteDelivered(app, subscription, version);
  }

  /** Sends one piece, round robin. After the last piece, it also sends any changes that the transfer lacked. */
  #sendPiece(): void {
    const [transfer] = this.#transfers.values();
    if (transfer === undefined) return;
    const { app, pieces, version, isEarlier } = transfer;
    this.#transfers.delete(app);
    this.pacedOutput.sendPiece(pieces[transfer.sentCount++] ?? "");
    if (transfer.sentCount < pieces.length) {
      this.#transfers.set(app, transfer);
      return;
    }
    // An empty piece ends the message. With `state`, the subscriber serves the content to its clients. With `base`, it
    // only stores the content, which was outdated before the transfer began, and applies the next patch to it.
    this.pacedOutput.send(JSON.stringify({ piece: app, text: "", end: isEarlier ? "base" : "state" }));
    const subscription = this.subscriptions.get(app);
    if (subscription !== undefined && isEarlier) {
      // Say that the app is at version 8, but the transfer reused cached pieces of version 7. The subscriber stores
      // version 7 without serving it, and still waits for a reply. That reply is the patch from 7 to 8, sent below.
      subscription.deliveredVersion = version;
      subscription.mustSend = true;
    } else if (subscription !== undefined) {
      this.subscriptions.noteDelivered(app, subscription, version);
    }
    if (transfer.changedMs !== undefined) this.#sendApp(app, transfer.changedMs);
  }

  /**
   * Takes one step of a full load, which sends every app once to a new subscriber to all apps. Returns false if the
   * load has to wait, or is over. A transfer stays in memory until its last piece is sent, so a load has three phases:
   *
   * 1. Send each app, but defer a large app if too many transfers are running.
   * 2. Send the deferred apps as the transfers finish.
   * 3. Once every app has been delivered, send `{"whole":true}`, unless the list was partial.
   */
  #advanceLoad(): boolean {
    if (this.#loadRemaining === undefined || !this.#canAdvanceLoad) return false;
    const queue = this.#loadRemaining.size > 0 ? this.#loadRemaining : this.#loadDeferred;
    const [app] = queue;
    if (app === undefined) {
      // Both queues are empty, so this is phase 3.
      this.#loadRemaining = undefined;
      if (!this.#isLoadPartial) this.pacedOutput.send('{"whole":true}');
      return false;
    }
    queue.delete(app);
    this.#sendOrDefer(app);
    return true;
  }

  get #canAdvanceLoad(): boolean {
    if (this.#loadRemaining === undefined || !this.pacedOutput.hasRoomForLoad) return false;
    if (this.#loadRemaining.size > 0) return true; // Phase 1.
    if (this.#loadDeferred.size > 0) return this.#transfers.size < LOADING_TRANSFERS_MAX; // Phase 2.
    // Phase 3 waits for the load's transfers, but not for ordinary updates. The load's apps still have `mustSend` set.
    return [...this.#transfers.keys()].every((app) => this.subscriptions.get(app)?.mustSend !== true);
  }

  #sendOrDefer(app: string): void {
    const subscription = this.subscriptions.getOrAdd(app);
    subscription.mustSend = true;
    const hasRoomForTransfer = this.#transfers.size < LOADING_TRANSFERS_MAX || this.#transfers.has(app);
    if (hasRoomForTransfer) return this.#sendApp(app);
    // Only a small app can be sent now.
    const topic = this.subscriptions.joinTopic(app, subscription);
    if (topic?.isLarge() === true) this.#loadDeferred.add(app);
    else this.#sendApp(app);
  }

  #cancelLoad(): void {
    this.#loadRemaining = undefined;
    this.#loadDeferred.clear();
  }
}
