/**
 * Dispatches the requests of one subscriber: another agent that has connected to receive updates of this agent's apps.
 * The connection's `Outbox` holds the subscriptions and sends the updates, and its `Responder` answers one-off queries.
 */
import { asAppError } from "@patina/base";
import type { LinkRequest, Question } from "../wire/messages.js";
import { AllAppsRequest } from "./all-apps-request.js";
import { Outbox, type OutboxContext } from "./outbox.js";
import type { RecentChanges } from "./recent-changes.js";
import { Responder, type WaitOutcome } from "./responder.js";
import { SubscriberFormats } from "./subscriber-formats.js";
import { SendWindow } from "./window.js";

export interface ReaderContext extends Omit<OutboxContext, "formatOf" | "end"> {
  readonly recent: RecentChanges;
  readonly onClosed: (reader: FeedReader) => void;
}

export class FeedReader {
  readonly #context: ReaderContext;
  readonly #outbox: Outbox;
  readonly #responder: Responder;
  readonly #allAppsRequest: AllAppsRequest;
  /** An app's machines are sent either as whole rows, or as short records with only the subscriber's columns. */
  readonly #formats = new SubscriberFormats();
  #isClosed = false;

  constructor(context: ReaderContext) {
    this.#context = context;
    this.#outbox = new Outbox({
      ...context,
      formatOf: (wantsRows) => (wantsRows ? this.#formats.wholeRows : this.#formats.shortRecords),
      end: () => this.#disconnect(),
    });
    this.#responder = new Responder(context, this.#outbox, this.#formats);
    this.#allAppsRequest = new AllAppsRequest(context, this.#outbox, () => this.#disconnect());
  }

  handle(request: LinkRequest): void {
    if (this.#isClosed) return;
    const { subscriptions } = this.#outbox;
    // `{ ask: 7, apps: ["shop"] }` is a one-off query with the id 7.
    if ("ask" in request) return this.#waitAndAnswer(request);
    // `{ follow: "shop" }` subscribes to an app, and `{ drop: "shop" }` unsubscribes.
    if ("follow" in request) return subscriptions.follow(request.follow, request.rows === true ? "rows" : "records");
    if ("drop" in request) return subscriptions.drop(request.drop);
    // `{ all: true }` subscribes to all apps, and `{ all: false }` unsubscribes.
    if ("all" in request) return this.#allAppsRequest.handle(request.all);
    // `{ got: 4096 }` acknowledges everything up to that position in the stream.
    if ("got" in request) return this.#acknowledge(request.got);
    // `{ columns: ["id", "address"] }` opens the conversation, and chooses the columns of short records.
    if ("columns" in request) return this.#handshake(request.columns);
    // `{ without: "iad" }` and `{ only: "iad" }` filter by region.
    this.#formats.apply(request);
  }

  /**
   * Answers a query. If the query names a write in `wait`, the answer waits until that write has reached this agent.
   */
  #waitAndAnswer(question: Question): void {
    const { wait, wait_ms: withinMs = 0 } = question;
    const waiting = wait === undefined ? undefined : this.#context.options.source.wait?.(wait, withinMs);
    if (waiting === undefined) return this.#answer(question, {});
    waiting.then(
      (waited) => this.#answer(question, { waited }),
      (thrown: unknown) => this.#answer({ ask: question.ask }, { failure: asAppError(thrown).message }),
    );
  }

  #answer(question: Question, waitOutcome: WaitOutcome): void {
    // If a subscriber keeps asking but does not read, the unsent answers would fill this agent's memory. So a full
    // connection gets no answer, which makes the subscriber switch to another agent.
    if (this.#isClosed || this.#context.output.isFull()) return;
    this.#responder.respond(question, waitOutcome);
  }

  /**
   * Records an acknowledgement. The `window` limits unacknowledged data, so the outbox may now be able to send more.
   */
  #acknowledge(position: number): void {
    this.#outbox.pacedOutput.window?.acknowledge(position);
    this.#outbox.wake();
  }

  /**
   * Stores the subscriber's columns, and turns on flow control. Flow control cannot be on from the start, because a
   * subscriber of 0.2.0 never acknowledges data. Only later releases send this handshake.
   */
  #handshake(columns: readonly string[]): void {
    const { pacedOutput } = this.#outbox;
    const isRepeated = pacedOutput.window !== undefined;
    if (isRepeated) return;
    this.#formats.apply({ columns });
    pacedOutput.window = new SendWindow(this.#context.options.clock);
  }

  /**
   * Handles a change that may affect any app, as when this agent has caught up with its region. A subscriber to all
   * apps may now hold deleted apps, and only a full reload reveals which. Disconnecting forces that reload.
   */
  changedAll(): void {
    const subscribesToAllApps = this.#outbox.subscriptions.wantsAllApps;
    if (subscribesToAllApps) this.#disconnect();
  }

  close(): void {
    this.#isClosed = true;
    this.#allAppsRequest.abandon();
    this.#outbox.close();
    this.#context.onClosed(this);
  }

  #disconnect(): void {
    this.close();
    this.#context.output.end();
  }
}
