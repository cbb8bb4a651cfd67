/**
 * Serves one subscriber's connection to a feed, which is the sending end of a link between agents. It passes
 * subscription requests to the connection's `Outbox`. It answers each `ask` request with the requested apps and this
 * agent's lag, from which the subscriber computes the age of its data. `wire/messages.ts` defines the messages.
 */
import { asAppError, messageOf } from "@patina/base";
import type { Answer, KnownPlace, LinkRequest, Question } from "../wire/messages.js";
import { type Columns, machineCount } from "../wire/parts.js";
import { Outbox, type OutboxParts } from "./outbox.js";
import type { RecentChanges } from "./recent-changes.js";
import type { AppFormat } from "./source.js";
import { inFormat } from "./topic.js";
import { SendWindow } from "./window.js";

export interface ReaderParts extends Omit<OutboxParts, "formatOf" | "end"> {
  readonly recent: RecentChanges;
  readonly onClosed: (reader: FeedReader) => void;
}

/** The most apps that report their own lag in one response. The lag of any further app is applied to all apps. */
const LATE_MAX = 32;
/**
 * Limits the apps embedded in a response, because it is a single line that no update can overtake. Apps beyond these
 * limits are listed as `owed`, and arrive through a subscription.
 */
const INLINE_MAX = { machines: 1000, appChars: 64 << 10, chars: 1 << 20 };
/** A subscriber of 0.2.0 has no other way to get such apps, so it has higher limits, and gets a failure beyond them. */
const LEGACY_INLINE_MAX = { machines: Infinity, appChars: Infinity, chars: 24 << 20 };

export class FeedReader {
  readonly #parts: ReaderParts;
  readonly #outbox: Outbox;
  /** Numbers the requests for all apps, so that a list that arrives after its request was cancelled can be ignored. */
  #loads = 0;
  /** The subscribing worker's own region, which is left out. */
  #withoutRegion: string | undefined;
  /** The only region to send, to a worker whose own replica is stale. */
  #onlyRegion: string | undefined;
  /** The columns of short records. It stays undefined for a subscriber of 0.2.0, which sends no `columns` request. */
  #columns: Columns | undefined;
  /** The subscriber's formats for short records and for whole rows, computed when they are first needed. */
  #formats: readonly [AppFormat, AppFormat] | undefined;
  // The values that were sent last. They are sent again only when they change.
  #regions: readonly KnownPlace[] | undefined;
  #excluded: readonly string[] | undefined;
  #isClosed = false;

  constructor(parts: ReaderParts) {
    this.#parts = parts;
    this.#outbox = new Outbox({ ...parts, formatOf: (wantsRows) => this.#formatOf(wantsRows), end: () => this.#end() });
  }

  handle(request: LinkRequest): void {
    if (this.#isClosed) return;
    if ("ask" in request) this.#ask(request);
    else if ("follow" in request) this.#outbox.follow(request.follow, request.rows === true);
    else if ("drop" in request) this.#outbox.drop(request.drop);
    else if ("all" in request) this.#followAll(request.all);
    else if ("got" in request) this.#acknowledge(request.got);
    else if ("columns" in request) this.#greet(request.columns);
    else {
      if ("only" in request) this.#onlyRegion = request.only;
      else this.#withoutRegion = request.without;
      this.#formats = undefined;
    }
  }

  /**
   * Disconnects a subscriber to all apps. It may hold apps that this agent no longer lists, and only a full reload
   * reveals which.
   */
  changedAll(): void {
    if (this.#parts.topics.listers.has(this.#outbox)) this.#end();
  }

  close(): void {
    this.#isClosed = true;
    this.#loads++;
    this.#outbox.close();
    this.#parts.onClosed(this);
  }

  #end(): void {
    this.close();
    this.#parts.output.end();
  }

  /** Handles the `columns` request, by which a subscriber shows that it understands patches and acknowledgements. */
  #greet(columns: readonly string[]): void {
    if (this.#outbox.window !== undefined) return;
    this.#columns = new Set(columns);
    this.#formats = undefined;
    this.#outbox.window = new SendWindow(this.#parts.options.clock);
  }

  #acknowledge(mark: number): void {
    this.#outbox.window?.acknowledge(mark);
    this.#outbox.wake();
  }

  #formatOf(wantsRows: boolean): AppFormat {
    const without = this.#withoutRegion;
    const only = this.#onlyRegion;
    const isLegacy = this.#columns === undefined;
    const format = (columns: Columns | undefined): AppFormat => {
      const key = JSON.stringify([without, only, isLegacy, columns && [...columns]]);
      return { key, without, only, columns, isLegacy };
    };
    this.#formats ??= [format(this.#columns), format(undefined)];
    return this.#formats[wantsRows ? 1 : 0];
  }

  #followAll(isAll: boolean): void {
    const load = ++this.#loads;
    this.#outbox.list(isAll);
    if (!isAll) return;
    // Recently changed apps go first, because a subscriber that has switched from another agent lacks only those.
    this.#parts.options.source.apps?.()?.then(
      (apps) => (load === this.#loads ? this.#outbox.load([...this.#parts.recent.apps(), ...apps]) : undefined),
      () => (load === this.#loads ? this.#end() : undefined),
    );
  }

  /** Answers a request. If `wait` names a write, it first waits for that write to reach this agent. */
  #ask(question: Question): void {
    const { wait, wait_ms: withinMs = 0 } = question;
    const waiting = wait === undefined ? undefined : this.#parts.options.source.wait?.(wait, withinMs);
    if (waiting === undefined) return this.#answer(question, {});
    waiting.then(
      (waited) => this.#answer(question, { waited }),
      (thrown: unknown) => this.#answer({ ask: question.ask }, { failure: asAppError(thrown).message }),
    );
  }

  #answer({ ask, apps = [], recent }: Question, more: Pick<Answer<never>, "waited" | "failure">): void {
    // A subscriber that sends requests but does not read would fill this agent's memory. It gets no response, and
    // switches to another agent.
    if (this.#isClosed || this.#parts.output.isFull()) return;
    const { source } = this.#parts.options;
    const { replies, owed } = this.#repliesTo(apps);
    const { lag_ms: lagMs, late, excluded, ...status } = source.status(this.#formatOf(true));
    // A subscriber of 0.2.0 understands only `lag_ms`, so the other delays are added to it.
    const otherDelaysMs =
      this.#columns === undefined ? [status.stale_ms ?? 0, ...(status.slow ?? []).map(([, ms]) => ms)] : [];
    const regions = source.regions?.();
    const head = JSON.stringify({
      answered: ask,
      ...status,
      ...this.#lags(lagMs + Math.max(0, ...otherDelaysMs), late),
      ...(regions !== this.#regions && { regions }),
      ...(excluded !== this.#excluded && { excluded }),
      ...(recent === true && { recent: this.#parts.recent.apps() }),
      ...(owed.length > 0 && { owed }),
      ...more,
    });
    this.#regions = regions;
    this.#excluded = excluded;
    // The replies are already serialised, so they are spliced in before the closing brace.
    this.#outbox.send(replies.length === 0 ? head : `${head.slice(0, -1)},"apps":[${replies.join()}]}`);
  }

  /**
   * Returns the serialised states to embed in a response, and the apps that are `owed` because they do not fit or are
   * not ready. A subscribed app is not embedded: its pending update is sent ahead of the response instead.
   */
  #repliesTo(apps: readonly string[]): { readonly replies: string[]; readonly owed: string[] } {
    const format = this.#formatOf(true);
    const limits = format.isLegacy ? LEGACY_INLINE_MAX : INLINE_MAX;
    const replies: string[] = [];
    const owed: string[] = [];
    let chars = 0;
    for (const app of apps) {
      const state = this.#outbox.flush(app);
      if (state === "sent") continue;
      const text =
        state === "unfollowed" && chars < limits.chars ? this.#inline(app, format, limits.machines) : undefined;
      chars += text?.length ?? 0;
      if (text !== undefined && text.length <= limits.appChars) replies.push(text);
      else if (format.isLegacy)
        replies.push(JSON.stringify({ app, failure: "its state is not ready for this answer" }));
      else owed.push(app);
    }
    return { replies, owed };
  }

  /**
   * Serialises an app's state or failure. Returns undefined if the source has no state yet, or the app is too large.
   */
  #inline(app: string, format: AppFormat, machinesMax: number): string | undefined {
    try {
      const reply = this.#parts.options.source.replyOf(app, format);
      if (reply?.part === undefined) return reply && JSON.stringify(reply);
      return machineCount(reply.part) > machinesMax
        ? undefined
        : JSON.stringify({ app, part: inFormat(reply.part, format) });
    } catch (thrown) {
      return JSON.stringify({ app, failure: messageOf(thrown) });
    }
  }

  /** Adds the time that changes have waited here to the lags of the source. */
  #lags(sourceMs: number, lateAtSource: Answer<never>["late"] = []): Pick<Answer<never>, "lag_ms" | "late"> {
    const { options, topics } = this.#parts;
    const nowMs = options.clock.monotonicMs();
    const usualMs = Math.max(topics.lagMs, this.#outbox.lagMs(nowMs));
    const sourceLags = new Map(lateAtSource.filter(([app]) => this.#outbox.wants(app)));
    const feedLags = new Map([...sourceLags.keys()].map((app) => [app, usualMs]));
    for (const [app, sinceMs] of this.#outbox.lateApps())
      feedLags.set(app, Math.max(feedLags.get(app) ?? usualMs, nowMs - sinceMs));
    const slowestFirst = [...feedLags]
      .map(([app, ms]) => [app, Math.ceil(ms + Math.max(sourceMs, sourceLags.get(app) ?? 0))] as const)
      .sort((a, b) => b[1] - a[1]);
    const late = slowestFirst.slice(0, this.#columns === undefined ? 0 : LATE_MAX);
    // `lag_ms` applies to every app that `late` does not list, so it must cover the slowest of those.
    return {
      lag_ms: slowestFirst[late.length]?.[1] ?? Math.ceil(sourceMs + usualMs),
      ...(late.length > 0 && { late }),
    };
  }
}
