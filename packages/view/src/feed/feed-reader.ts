/**
 * Dispatches the requests of one subscriber: another agent that has connected to receive updates of this agent's apps.
 * The connection's `Outbox` holds the subscriptions and sends the updates, and its `Responder` answers one-off queries.
 */
import { asAppError } from "@patina/base";
import type { LinkRequest, Question } from "../wire/messages.js";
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
  /** Numbers the requests for all apps, so that a list that arrives after its request was cancelled can be ignored. */
  #loadNumber = 0;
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
  }

  /** A request's key says what it is. For example, `follow` subscribes, and `drop` unsubscribes. */
  handle(request: LinkRequest): void {
    if (this.#isClosed) return;
    const { subscriptions } = this.#outbox;
    if ("ask" in request) this.#waitAndAnswer(request);
    else if ("follow" in request) subscriptions.follow(request.follow, request.rows === true ? "rows" : "records");
    else if ("drop" in request) subscriptions.drop(request.drop);
    else if ("all" in request) this.#followAll(request.all);
    else if ("got" in request) this.#acknowledge(request.got);
    else if ("columns" in request) this.#setColumns(request.columns);
    else this.#formats.apply(request); // The remaining requests filter by region, such as `{ without: "iad" }`.
  }

  /**
   * Called when any app may have changed, as when this agent has caught up with its region. A subscriber to all apps
   * may now hold some that are gone. Only a full reload reveals which, so it is disconnected.
   */
  changedAll(): void {
    const subscribesToAllApps = this.#outbox.subscriptions.isListing;
    if (subscribesToAllApps) this.#disconnect();
  }

  close(): void {
    this.#isClosed = true;
    this.#loadNumber++;
    this.#outbox.close();
    this.#context.onClosed(this);
  }

  #disconnect(): void {
    this.close();
    this.#context.output.end();
  }

  /**
   * A subscriber that names its columns also understands patches, and acknowledges what it receives. It therefore gets
   * a send window for flow control. Only the first such request counts.
   */
  #setColumns(columns: readonly string[]): void {
    const { pacedOutput } = this.#outbox;
    if (pacedOutput.window !== undefined) return;
    this.#formats.apply({ columns });
    pacedOutput.window = new SendWindow(this.#context.options.clock);
  }

  /** The subscriber has received everything up to this position, which makes room for further messages. */
  #acknowledge(mark: number): void {
    this.#outbox.pacedOutput.window?.acknowledge(mark);
    this.#outbox.wake();
  }

  /** Starts or cancels a subscription to all apps. */
  #followAll(isAll: boolean): void {
    const load = ++this.#loadNumber;
    const isStillWanted = (): boolean => load === this.#loadNumber;
    this.#outbox.followAll(isAll);
    if (!isAll) return;
    const allApps = this.#context.options.source.apps?.();
    allApps?.then(
      (apps) => {
        // Recently changed apps go first, because a subscriber that has switched from another agent lacks only those.
        if (isStillWanted()) this.#outbox.load([...this.#context.recent.apps(), ...apps]);
      },
      () => {
        if (isStillWanted()) this.#disconnect();
      },
    );
  }

  /** Answers a request. If `wait` names a write, it first waits for that write to reach this agent. */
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
    // A subscriber that sends requests but does not read would fill this agent's memory. It gets no response, and
    // switches to another agent.
    if (this.#isClosed || this.#context.output.isFull()) return;
    this.#responder.respond(question, waitOutcome);
  }
}
