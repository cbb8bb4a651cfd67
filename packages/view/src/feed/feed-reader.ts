/**
 * Serves one subscriber's connection to a feed, which is the sending end of a link between agents. It passes
 * subscription requests to the connection's `Outbox`. It answers each `ask` request with the requested apps and this
 * agent's lag, from which the subscriber computes the age of its data. `wire/messages.ts` defines the messages.
 */
import { asAppError } from "@patina/base";
import type { Answer, KnownPlace, LinkRequest, Question } from "../wire/messages.js";
import { gatherReplies } from "./embedded-replies.js";
import { addQueueLag } from "./lag-report.js";
import { Outbox, type OutboxContext } from "./outbox.js";
import type { RecentChanges } from "./recent-changes.js";
import { SubscriberFormats } from "./subscriber-formats.js";
import { SendWindow } from "./window.js";

export interface ReaderContext extends Omit<OutboxContext, "formatOf" | "end"> {
  readonly recent: RecentChanges;
  readonly onClosed: (reader: FeedReader) => void;
}

/** The most apps that report their own lag in one response. The lag of any further app is applied to all apps. */
const LATE_MAX = 32;

export class FeedReader {
  readonly #context: ReaderContext;
  readonly #outbox: Outbox;
  /** Numbers the requests for all apps, so that a list that arrives after its request was cancelled can be ignored. */
  #loadNumber = 0;
  readonly #formats = new SubscriberFormats();
  // The known regions, and the drained or removed workers. Each list is sent again only when it changes.
  #lastSentRegions: readonly KnownPlace[] | undefined;
  #lastSentExcluded: readonly string[] | undefined;
  #isClosed = false;

  constructor(context: ReaderContext) {
    this.#context = context;
    this.#outbox = new Outbox({
      ...context,
      formatOf: (wantsRows) => (wantsRows ? this.#formats.wholeRows : this.#formats.shortRecords),
      end: () => this.#disconnect(),
    });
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
    else this.#formats.apply(request);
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

  #answer({ ask, apps = [], recent }: Question, more: Pick<Answer<never>, "waited" | "failure">): void {
    // A subscriber that sends requests but does not read would fill this agent's memory. It gets no response, and
    // switches to another agent.
    if (this.#isClosed || this.#context.output.isFull()) return;
    const { source, clock } = this.#context.options;
    const { wholeRows, isLegacy } = this.#formats;
    // `owed` lists the requested apps that are too large for this response, or are not ready.
    const { replies, owed } = gatherReplies(apps, wholeRows, source, this.#outbox);
    const { lag_ms: lagMs, late, excluded, ...status } = source.status(wholeRows);
    // A subscriber of 0.2.0 understands only `lag_ms`, so the other delays are added to it.
    const otherDelaysMs = isLegacy ? [status.stale_ms ?? 0, ...(status.slow ?? []).map(([, ms]) => ms)] : [];
    const sourceLag = { lag_ms: lagMs + Math.max(0, ...otherDelaysMs), late };
    const lateMax = isLegacy ? 0 : LATE_MAX;
    const regions = source.regions?.();
    const head = JSON.stringify({
      answered: ask,
      ...status,
      ...addQueueLag(sourceLag, this.#context.topics, this.#outbox, lateMax, clock.monotonicMs()),
      ...(regions !== this.#lastSentRegions && { regions }),
      ...(excluded !== this.#lastSentExcluded && { excluded }),
      ...(recent === true && { recent: this.#context.recent.apps() }),
      ...(owed.length > 0 && { owed }),
      ...more,
    });
    this.#lastSentRegions = regions;
    this.#lastSentExcluded = excluded;
    // The replies are already serialised, so they are spliced in before the closing brace.
    this.#outbox.pacedOutput.send(replies.length === 0 ? head : `${head.slice(0, -1)},"apps":[${replies.join()}]}`);
  }
}
