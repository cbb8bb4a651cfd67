/**
 * Decides which app's state an agent sends next to one subscriber, so that a change of a small app does not wait behind
 * an app with 10,000 machines. The outbox queues the apps, and asks a scheduler for turns, in each of which it sends a
 * few messages. Changes get `urgent` turns, and large amounts of data get `bulk` turns.
 *
 * The queue holds only names, and `AppSender` fetches an app's latest state when its turn comes. A message that is too
 * long to send at once becomes a "transfer", and goes out piece by piece.
 */
import { AppSender } from "./app-sender.js";
import { FullLoad } from "./full-load.js";
import { PacedOutput } from "./paced-output.js";
import type { FeedOutput } from "./source.js";
import { type SubscriptionContext, Subscriptions } from "./subscriptions.js";
import type { TopicReader } from "./topics.js";
import { Transfers } from "./transfers.js";
import { SLICE_MS, type TurnKind, type Turns, type TurnTaker } from "./turns.js";
import { UpdateQueue } from "./update-queue.js";

/** The inherited field `topics` reports app changes to all outboxes. It delays (throttles) changes of costly apps. */
export interface OutboxContext extends SubscriptionContext {
  /** The scheduler. After `turns.requestTurn`, it calls this outbox's `takeTurn`. */
  readonly turns: Turns;
  /** The connection to the subscriber. */
  readonly output: FeedOutput;
  /** Disconnects the subscriber. */
  readonly end: () => void;
}

/** The most apps, and the most pieces of transfers, that one turn sends. */
const TURN_APPS = 16;
const TURN_PIECES = 2;
/** How soon sending is tried again while the connection's send queue is full. */
const FULL_RETRY_MS = 10;

export class Outbox implements TopicReader, TurnTaker {
  /** Wraps the connection, and limits the data that the subscriber has not acknowledged yet. */
  readonly pacedOutput: PacedOutput;
  /** The apps that the subscriber wants: single apps by name (`isNamed`), or all apps (`wantsAllApps`). */
  readonly subscriptions: Subscriptions;
  readonly #context: OutboxContext;
  readonly #queue = new UpdateQueue();
  readonly #transfers: Transfers;
  readonly #sender: AppSender;
  /** Sends every app once, when the subscriber subscribes to all apps. */
  readonly #fullLoad: FullLoad;
  #isWakeScheduled = false;

  constructor(context: OutboxContext) {
    this.#context = context;
    this.pacedOutput = new PacedOutput(context.output);
    this.#transfers = new Transfers(this.pacedOutput);
    this.subscriptions = new Subscriptions(context, this, this.pacedOutput, this.#transfers);
    const { pacedOutput, subscriptions } = this;
    this.#sender = new AppSender({
      clock: context.options.clock,
      connection: context.output,
      pacedOutput,
      subscriptions,
      queue: this.#queue,
      transfers: this.#transfers,
      onTransferStarted: () => context.turns.requestTurn(this, "bulk"),
    });
    this.#fullLoad = new FullLoad(pacedOutput, subscriptions, this.#transfers, (app) => this.#sender.sendApp(app));
  }

  /** Queues a change that happened at `sinceMs`. `isLate` is true if throttling has already delayed it. */
  queueChange(app: string, sinceMs: number, isLate: boolean): void {
    const transfer = this.#transfers.byApp.get(app);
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
    this.#fullLoad.cancel();
    this.subscriptions.setWantsAllApps(wantsAllApps);
  }

  startFullLoad(apps: Iterable<string>): void {
    this.#fullLoad.start(apps);
    this.wake();
  }

  takeTurn(kind: TurnKind): void {
    if (kind === "urgent") this.#sendUrgent();
    else this.#sendBulk();
    this.wake();
  }

  #sendUrgent(): void {
    for (let apps = 0; apps < TURN_APPS && this.#canSend(); apps++) {
      const app = this.#queue.nextUrgentApp();
      if (app === undefined) break;
      this.#sender.sendApp(app);
    }
  }

  #sendBulk(): void {
    const { clock } = this.#context.options;
    const endMs = clock.monotonicMs() + SLICE_MS;
    for (let pieces = 0; pieces < TURN_PIECES && this.#canSend(); pieces++) {
      if (!this.pacedOutput.hasRoomForPiece) break;
      this.#sender.sendPiece();
    }
    for (let apps = 0; apps < TURN_APPS && this.#canSend(); apps++) {
      const app = this.#queue.nextInitialState();
      if (app !== undefined) this.#sender.sendApp(app);
      else if (!this.#fullLoad.advance()) break;
      // Reading a turn's apps can take many slices, which would starve the requests and the publisher of a new agent.
      if (clock.monotonicMs() >= endMs) break;
    }
  }

  #canSend(): boolean {
    // There are two limits: on the data that is not yet acknowledged, and on the data queued in the connection.
    return this.pacedOutput.hasRoomForUpdate && !this.#context.output.isFull();
  }

  /** Asks the scheduler for turns, if data is waiting and the connection has room. */
  wake(): void {
    const { output, turns } = this.#context;
    const hasUrgent = this.#queue.hasUrgentApps;
    const canSendPiece = this.#transfers.byApp.size > 0 && this.pacedOutput.hasRoomForPiece;
    const hasBulk = this.#queue.hasInitialStates || this.#fullLoad.canAdvance || canSendPiece;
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
    if (this.#queue.has(app)) this.#sender.sendApp(app);
    if (this.subscriptions.get(app) === undefined) return "unfollowed"; // `sendApp` has rejected the subscription.
    return this.#transfers.byApp.has(app) ? "in-transfer" : "sent";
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
    for (const [app, { sinceMs }] of this.#transfers.byApp) yield [app, sinceMs];
    for (const [app, sinceMs] of this.#context.topics.waiting())
      if (sinceMs !== undefined && this.wants(app)) yield [app, sinceMs];
  }

  close(): void {
    this.#context.topics.listers.delete(this); // Ends any subscription to all apps.
    this.#context.turns.leave(this);
    this.subscriptions.clear();
    this.#queue.clear();
    this.#transfers.byApp.clear();
    this.#fullLoad.cancel();
  }
}
