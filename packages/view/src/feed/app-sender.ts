/**
 * Sends an app's latest state to one subscribing agent, once its `Outbox` has chosen the app. The message comes from
 * the app's `Topic`, which serialises it once for all subscribers. A long message goes out in pieces, as a "transfer".
 */
import type { Clock } from "../clock.js";
import type { PacedOutput } from "./paced-output.js";
import type { FeedOutput } from "./source.js";
import type { Subscription } from "./subscription.js";
import type { Subscriptions } from "./subscriptions.js";
import type { Topic } from "./topic.js";
import type { TopicReader } from "./topics.js";
import type { Transfers } from "./transfers.js";
import type { UpdateQueue } from "./update-queue.js";

interface SenderContext {
  readonly clock: Clock;
  readonly connection: FeedOutput;
  /** Writes text to the connection, and counts it for flow control. */
  readonly pacedOutput: PacedOutput;
  readonly subscriptions: Subscriptions;
  /** The apps that are waiting to be sent, each with the time since when. */
  readonly queue: UpdateQueue;
  readonly transfers: Transfers;
  readonly onTransferStarted: () => void;
}

export class AppSender {
  readonly #context: SenderContext;

  constructor(context: SenderContext) {
    this.#context = context;
  }

  /**
   * Takes the app out of the queue, and sends its update, or starts a transfer if the message is long.
   *
   * If an app changes during its transfer, the change is held back instead of being queued. `sendPiece` calls this
   * method for it afterwards, with the time of the change as `heldBackSinceMs`.
   */
  sendApp(app: string, heldBackSinceMs?: number): void {
    const { clock, connection, queue, subscriptions, transfers } = this.#context;
    const nowMs = clock.monotonicMs();
    const queuedMs = queue.remove(app);
    const wantsAllApps = subscriptions.isListing;
    const subscription = wantsAllApps ? subscriptions.getOrAdd(app) : subscriptions.get(app);
    if (subscription === undefined) return; // The subscriber no longer wants the app.
    const topic = subscriptions.joinTopic(app, subscription);
    if (topic === undefined) return; // The subscription was rejected, for example because there are too many.
    if (transfers.byApp.has(app)) return; // The app's previous message has to finish first.
    // While a transfer is running, the subscriber is told that the app has been out of date since this time.
    const unsentSinceMs = heldBackSinceMs ?? queuedMs ?? nowMs;
    const isInSameProcess = connection.take !== undefined;
    if (isInSameProcess) this.#passAsObject(app, subscription, topic);
    else this.#sendAsText(app, subscription, topic, unsentSinceMs);
  }

  /** Sends the text that the topic has serialised once for all subscribers. */
  #sendAsText(app: string, subscription: Subscription, topic: Topic<TopicReader>, unsentSinceMs: number): void {
    const { pacedOutput, subscriptions, transfers, onTransferStarted } = this.#context;
    // There is no update for an unchanged app, unless the subscriber is waiting for a reply (`mustSend`).
    const update = topic.next(subscription.deliveredVersion, subscription.mustSend);
    if (update === undefined) return;
    if (typeof update.text === "string") {
      pacedOutput.send(update.text);
      return subscriptions.noteDelivered(app, subscription, update.version);
    }
    // The text is too long for one message, and comes in pieces.
    transfers.start(app, update.text, update, unsentSinceMs);
    onTransferStarted();
  }

  /** A subscriber in this process needs no JSON, and shares the rows with the sender. */
  #passAsObject(app: string, subscription: Subscription, topic: Topic<TopicReader>): void {
    const { connection, subscriptions } = this.#context;
    const version = topic.versionToSend(subscription.deliveredVersion, subscription.mustSend);
    if (version === undefined) return;
    connection.take?.(version.reply);
    subscriptions.noteDelivered(app, subscription, version);
  }

  /** Sends one piece. If that finishes a transfer, any change that the transfer lacked follows at once. */
  sendPiece(): void {
    const { subscriptions, transfers } = this.#context;
    const finished = transfers.sendNextPiece();
    if (finished === undefined) return;
    const { app, version, isEarlier: reusedOldPieces, changedMs: heldBackSinceMs } = finished;
    const subscription = subscriptions.get(app);
    if (subscription !== undefined && reusedOldPieces) {
      // Say that the app is at version 8, but the transfer reused the pieces of version 7 that were cached for another
      // subscriber. This subscriber only stores them, and its reply is not complete until it has the patch from 7 to 8.
      subscription.deliveredVersion = version;
      subscription.mustSend = true;
    } else if (subscription !== undefined) {
      subscriptions.noteDelivered(app, subscription, version);
    }
    // Send a patch if the pieces were old, or the app has changed during the transfer. The time is set in both cases.
    if (heldBackSinceMs !== undefined) this.sendApp(app, heldBackSinceMs);
  }
}
