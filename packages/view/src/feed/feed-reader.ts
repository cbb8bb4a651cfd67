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

  handle(request: LinkRequest): void {
    if (this.#isClosed) return;
    const { subscriptions } = this.#outbox;
    if ("ask" in request) this.#ask(request);
    else if ("follow" in request) subscriptions.follow(request.follow, request.rows === true ? "rows" : "records");
    else if ("drop" in request) subscriptions.drop(request.drop);
    else if ("all" in request) this.#followAll(request.all);
    else if ("got" in request) this.#acknowledge(request.got);
    else if ("columns" in request) this.#enablePatches(request.columns);
    else this.#formats.apply(request); // The remaining requests filter by region, such as `{ without: "iad" }`.
  }

  /**
   * Disconnects a subscriber to all apps. It may hold apps that this agent no longer lists, and only a full reload
   * reveals which.
   */
  changedAll(): void {
    if (this.#outbox.subscriptions.isListing) this.#disconnect();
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

  /** Handles the `columns` request, by which a subscriber shows that it understands patches and acknowledgements. */
  #enablePatches(columns: readonly string[]): void {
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
    this.#outbox.followAll(isAll);
    if (!isAll) return;
    // Recently changed apps go first, because a subscriber that has switched from another agent lacks only those.
    this.#context.options.source.apps?.()?.then(
      (apps) => (load === this.#loadNumber ? this.#outbox.load([...this.#context.recent.apps(), ...apps]) : undefined),
      () => (load === this.#loadNumber ? this.#disconnect() : undefined),
    );
  }

  /** Answers a request. If `wait` names a write, it first waits for that write to reach this agent. */
  #ask(question: Question): void {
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
