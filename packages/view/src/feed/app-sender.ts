/**
 * Sends an app's latest state to one subscribing agent. The message comes from the app's `Topic`, which serialises it
 * once for all subscribers. `sendApp` sends a short message at once. A long message becomes a "transfer", which
 * `sendPiece` sends piece by piece.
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
  /** The apps that are waiting to be sent, each with the time at which its wait began. */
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
   * `heldBackSinceMs` is the time of a change that was not queued, because it had to wait for the app's last transfer.
   */
  sendApp(app: string, heldBackSinceMs?: number): void {
    const { clock, connection, queue, subscriptions, transfers } = this.#context;
    const nowMs = clock.monotonicMs();
    const queuedMs = queue.remove(app);
    const wantsAllApps = subscriptions.wantsAllApps;
    const subscription = wantsAllApps ? subscriptions.getOrAdd(app) : subscriptions.get(app);
    if (subscription === undefined) return; // The subscriber no longer wants the app.
    const topic = subscriptions.joinTopic(app, subscription);
    if (topic === undefined) return; // The subscription was rejected, for example because there are too many.
    if (transfers.byApp.has(app)) return; // The app's previous message has to finish first.
    // A transfer records when the wait began, so that this agent can report how far behind the subscriber is.
    const unsentSinceMs = heldBackSinceMs ?? queuedMs ?? nowMs;
    const isInSameProcess = connection.take !== undefined;
    if (isInSameProcess) this.#passAsObject(app, subscription, topic);
    else this.#sendAsText(app, subscription, topic, unsentSinceMs);
  }

  /** Sends the update as JSON, in one message or as a transfer. */
  #sendAsText(app: string, subscription: Subscription, topic: Topic<TopicReader>, unsentSinceMs: number): void {
    const { pacedOutput, subscriptions, transfers, onTransferStarted } = this.#context;
    // There is no update for an unchanged app, unless the subscriber is waiting for a reply (`mustSend`).
    const update = topic.updateSince(subscription.deliveredVersion, subscription.mustSend);
    if (update === undefined) return;
    if (typeof update.text === "string") {
      pacedOutput.send(update.text);
      return subscriptions.noteDelivered(app, subscription, update.version);
    }
    // The text is too long for one message, and comes in pieces.
    transfers.start(app, update.text, update, unsentSinceMs);
    onTransferStarted();
  }

  /** Passes the state directly to a subscriber in this process, without serialising or copying the rows. */
  #passAsObject(app: string, subscription: Subscription, topic: Topic<TopicReader>): void {
    const { connection, subscriptions } = this.#context;
    const version = topic.versionToSend(subscription.deliveredVersion, subscription.mustSend);
    if (version === undefined) return;
    connection.take?.(version.reply);
    subscriptions.noteDelivered(app, subscription, version);
  }

  /** Sends one piece of a transfer. After the last piece, it also sends any changes that the transfer lacked. */
  sendPiece(): void {
    const { subscriptions, transfers } = this.#context;
    const finished = transfers.sendNextPiece();
    if (finished === undefined) return;
    const { app, version, isEarlier: reusedOldPieces, changedMs: heldBackSinceMs } = finished;
    const subscription = subscriptions.get(app);
    if (subscription !== undefined && reusedOldPieces) {
      // Say that the app is at version 8, but the transfer reused cached pieces of version 7. The subscriber stores
      // version 7 without serving it, and still waits for a reply. That reply is the patch from 7 to 8, sent below.
      subscription.deliveredVersion = version;
      subscription.mustSend = true;
    } else if (subscription !== undefined) {
      subscriptions.noteDelivered(app, subscription, version);
    }
    // `heldBackSinceMs` is set if the pieces were old, or if the app has changed during the transfer.
    if (heldBackSinceMs !== undefined) this.sendApp(app, heldBackSinceMs);
  }
}
