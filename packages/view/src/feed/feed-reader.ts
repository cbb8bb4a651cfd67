/**
 * Handles the requests of one subscriber. The connection's `Outbox` holds the subscriptions and sends the updates, and
 * this file answers one-off queries. A response has the requested apps, this agent's status, and its lag:
 *
 *     { "ask": 7, "apps": ["shop"] }   →   { "answered": 7, "lag_ms": 25, …, "apps": [ … ] }
 */
import { asAppError, messageOf } from "@patina/base";
import type { AgentStatus, Answer, KnownPlace, LinkRequest, Question } from "../wire/messages.ts";
import { type Columns, machineCount } from "../wire/parts.ts";
import { Outbox, type OutboxContext } from "./outbox.ts";
import { SendWindow } from "./paced-output.ts";
import type { AppFormat, FeedSource } from "./source.ts";
import { inFormat } from "./topic.ts";
import type { Topics } from "./topics.ts";

interface ReaderContext extends Omit<OutboxContext, "formatOf" | "end"> {
  readonly recentApps: () => string[];
  readonly onClosed: (reader: FeedReader) => void;
}

/** The result of waiting for a write. A request can ask this agent to respond only after that write has arrived. */
type WaitOutcome = Pick<Answer<never>, "waited" | "failure">;

type LagReport = Pick<AgentStatus, "lag_ms" | "late">;

/**
 * The most apps that a response lists with their own lag, as in `late: [["shop", 920]]`. Listing a late app keeps it
 * from raising `lag_ms`, which applies to all unlisted apps.
 */
const LATE_MAX = 32;
/**
 * A response is one line of JSON, and blocks all other updates while it is being sent, so its size is limited.
 * `machines` and `appChars` apply to each app. Once all apps together have reached `chars`, no more are embedded.
 */
const INLINE_MAX = { machines: 1000, appChars: 64 << 10, chars: 1 << 20 };
/** Higher, because a subscriber that `wantsWholeStates` gets a failure instead of `owed`. */
const WHOLE_STATES_INLINE_MAX = { machines: Infinity, appChars: Infinity, chars: 24 << 20 };

export class FeedReader {
  readonly #context: ReaderContext;
  readonly #outbox: Outbox;
  readonly #formats = new SubscriberFormats();
  #isClosed = false;
  /** The list of regions that the subscriber has. It is sent again only when it changes. */
  #lastSentRegions: readonly KnownPlace[] | undefined;
  /** The list of drained or removed workers that the subscriber has. It is sent again only when it changes. */
  #lastSentExcluded: readonly string[] | undefined;
  /** Numbers the requests for all apps, so that names that arrive for a cancelled request can be ignored. */
  #allAppsRequests = 0;
  /** Whether the last such request was served from a partial list. */
  #hasPartialList = false;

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
    if ("ask" in request) return this.#waitAndAnswer(request);
    if ("follow" in request) return subscriptions.follow(request.follow, request.rows === true ? "rows" : "records");
    if ("drop" in request) return subscriptions.drop(request.drop);
    if ("all" in request) return this.#setWantsAllApps(request.all);
    if ("got" in request) return this.#acknowledge(request.got);
    if ("columns" in request) return this.#handshake(request.columns);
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

  #answer({ ask, apps = [], recent }: Question, waitOutcome: WaitOutcome): void {
    // If a subscriber keeps asking but does not read, the unsent answers would fill this agent's memory. So a full
    // connection gets no answer, which makes the subscriber switch to another agent.
    if (this.#isClosed || this.#context.output.isFull()) return;
    const { source, clock } = this.#context.options;
    const { wholeRows, wantsWholeStates } = this.#formats;

    const { replies, owed } = gatherReplies(apps, wholeRows, source, this.#outbox);
    const { lag_ms: lagMs, late, excluded, ...status } = source.status(wholeRows);
    const regions = source.regions?.();

    // Only the handshake shows that a subscriber reads `stale_ms`, `slow` and `late`. Without it, `lag_ms` must cover
    // those delays too.
    const incomingLag = { lag_ms: wantsWholeStates ? lagMs + replicaOrRegionDelayMs(status) : lagMs, late };
    const lateAppsMax = wantsWholeStates ? 0 : LATE_MAX;
    const totalLag = addQueueLag(incomingLag, this.#context.topics, this.#outbox, lateAppsMax, clock.monotonicMs());

    const responseJson = JSON.stringify({
      answered: ask,
      ...status,
      ...totalLag,
      ...(regions !== this.#lastSentRegions && { regions }),
      ...(excluded !== this.#lastSentExcluded && { excluded }),
      ...(recent === true && { recent: this.#context.recentApps() }),
      ...(owed.length > 0 && { owed }),
      ...waitOutcome,
    });
    this.#lastSentRegions = regions;
    this.#lastSentExcluded = excluded;
    this.#outbox.pacedOutput.send(withApps(responseJson, replies));
  }

  /** If fetching the names fails, the subscriber is disconnected. */
  #setWantsAllApps(wantsAllApps: boolean): void {
    const request = ++this.#allAppsRequests;
    const isStillWanted = (): boolean => request === this.#allAppsRequests;
    this.#outbox.setWantsAllApps(wantsAllApps);
    if (!wantsAllApps) return;
    // There is no list of apps on a router, or on an agent that is still catching up with its region. In that case,
    // the subscription is recorded, but this call sends no list.
    const { source } = this.#context.options;
    const allApps = source.apps?.();
    this.#hasPartialList = allApps !== undefined && source.isListPartial?.() === true;
    allApps?.then(
      (apps) => {
        // A subscriber that has just failed over from another agent lacks only the recent changes, so those go first.
        if (isStillWanted()) this.#outbox.startFullLoad([...this.#context.recentApps(), ...apps], this.#hasPartialList);
      },
      () => {
        if (isStillWanted()) this.#disconnect();
      },
    );
  }

  #acknowledge(position: number): void {
    this.#outbox.pacedOutput.window?.acknowledge(position);
    this.#outbox.wake();
  }

  /**
   * Stores the subscriber's columns, and turns on flow control. Flow control cannot be on from the start, because a
   * subscriber that skips this handshake need not acknowledge data.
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
   * apps may now hold deleted apps, and only a full reload reveals which. Disconnecting forces that reload. A subscriber
   * with a partial list is still in its first load, and would take a disconnection for the failure of that load.
   */
  changedAll(): void {
    if (!this.#outbox.subscriptions.wantsAllApps) return;
    if (this.#hasPartialList) this.#setWantsAllApps(true);
    else this.#disconnect();
  }

  close(): void {
    this.#isClosed = true;
    this.#allAppsRequests++;
    this.#outbox.close();
    this.#context.onClosed(this);
  }

  #disconnect(): void {
    this.close();
    this.#context.output.end();
  }
}

/** Returns the longest delay that `lag_ms` leaves out: that of this agent's stale replica, or of a slow region. */
function replicaOrRegionDelayMs(status: Pick<AgentStatus, "stale_ms" | "slow">): number {
  const staleReplicaMs = status.stale_ms ?? 0;
  const slowRegionsMs = (status.slow ?? []).map(([, delayMs]) => delayMs);
  return Math.max(0, staleReplicaMs, ...slowRegionsMs);
}

/** Adds the field `apps` to the response. The apps are already JSON, so they are inserted before the closing brace. */
function withApps(responseJson: string, appsAsJson: readonly string[]): string {
  return appsAsJson.length === 0 ? responseJson : `${responseJson.slice(0, -1)},"apps":[${appsAsJson.join()}]}`;
}

/**
 * This agent pushes apps to a subscribing agent in two formats: whole rows, and short records with only some columns.
 * The subscriber's first requests determine them. For example, a worker in iad sends `without: "iad"`, because it has
 * that region in its own replica, and then the `columns` that its endpoint lists need.
 */
class SubscriberFormats {
  #withoutRegion: string | undefined;
  #onlyRegion: string | undefined;
  #columns: Columns | undefined;
  #cachedRecords: AppFormat | undefined;
  #cachedRows: AppFormat | undefined;

  get wantsWholeStates(): boolean {
    return this.#columns === undefined;
  }

  get shortRecords(): AppFormat {
    this.#cachedRecords ??= this.#build(this.#columns);
    return this.#cachedRecords;
  }

  get wholeRows(): AppFormat {
    this.#cachedRows ??= this.#build();
    return this.#cachedRows;
  }

  apply(request: { columns: readonly string[] } | { only: string } | { without: string }): void {
    if ("columns" in request) this.#columns = new Set(request.columns);
    else if ("only" in request) this.#onlyRegion = request.only;
    else this.#withoutRegion = request.without;
    this.#cachedRecords = undefined;
    this.#cachedRows = undefined;
  }

  #build(columns?: Columns): AppFormat {
    const without = this.#withoutRegion;
    const only = this.#onlyRegion;
    const { wantsWholeStates } = this;
    const key = JSON.stringify([without, only, wantsWholeStates, columns && [...columns]]);
    return { key, without, only, columns, wantsWholeStates };
  }
}

/**
 * Delivers each requested app in one of three ways:
 *
 * - Sent ahead: the app is already subscribed, so any queued update goes out just before the response.
 * - Embedded: the app is not subscribed, so the response contains its state.
 * - Owed: the state is too large, not ready, or still being sent in pieces. The response only names the app, and the
 *   subscriber has to get the state through a subscription. If it `wantsWholeStates`, it gets a failure instead.
 */
function gatherReplies(
  apps: readonly string[],
  format: AppFormat,
  source: FeedSource,
  outbox: Outbox,
): { readonly replies: string[]; readonly owed: string[] } {
  const limits = format.wantsWholeStates ? WHOLE_STATES_INLINE_MAX : INLINE_MAX;
  const replies: string[] = [];
  const owed: string[] = [];
  let serialisedChars = 0; // Includes apps that then turn out to be too long to embed.
  for (const app of apps) {
    const delivery = outbox.flush(app);
    if (delivery === "sent") continue;
    const isBeingSentInPieces = delivery !== "unfollowed";
    const isWorthSerialising = !isBeingSentInPieces && serialisedChars < limits.chars;
    const json = isWorthSerialising ? serialiseApp(source, app, format, limits.machines) : undefined;
    serialisedChars += json?.length ?? 0;

    const fits = json !== undefined && json.length <= limits.appChars;
    if (fits) replies.push(json);
    else if (format.wantsWholeStates)
      replies.push(JSON.stringify({ app, failure: "its state is not ready for this answer" }));
    else owed.push(app);
  }
  return { replies, owed };
}

/** Serialises an app's state (`part`) or failure. Undefined if the source has no state yet, or the app is too large. */
function serialiseApp(source: FeedSource, app: string, format: AppFormat, machinesMax: number): string | undefined {
  try {
    const reply = source.replyOf(app, format);
    if (reply === undefined) return undefined;
    if (reply.part === undefined) return JSON.stringify(reply); // The reply is a failure.
    if (machineCount(reply.part) > machinesMax) return undefined;
    return JSON.stringify({ app, part: inFormat(reply.part, format) });
  } catch (thrown) {
    return JSON.stringify({ app, failure: messageOf(thrown) });
  }
}

/**
 * Computes the lag that this agent reports to a subscriber: the age of the oldest change that has not been sent yet.
 * The lag is the sum of two delays. A change first has to reach this agent's data (the source), and then waits in this
 * agent's send queues.
 *
 * Unusually late apps are listed separately, so that they do not make the other apps look old. If the source lags by 20
 * ms, the queues by 5 ms, and `shop` has been queued for 900 ms, the report is `{ lag_ms: 25, late: [["shop", 920]] }`.
 */
function addQueueLag(
  { lag_ms: sourceMs, late: lateAtSource = [] }: { lag_ms: number; late: LagReport["late"] },
  topics: Topics,
  outbox: Outbox,
  lateMax: number,
  nowMs: number,
): LagReport {
  const usualQueueMs = Math.max(topics.lagMs, outbox.lagMs(nowMs));
  const lateAtSourceByApp = new Map(lateAtSource.filter(([app]) => outbox.wants(app)));
  const lateInQueueByApp = longestWaitByApp(outbox, nowMs);
  const lateApps = new Set([...lateAtSourceByApp.keys(), ...lateInQueueByApp.keys()]);

  const totalLags = [...lateApps].map((app) => {
    // An app that is late only at the source still has the usual queue delay, and vice versa.
    const appSourceMs = Math.max(sourceMs, lateAtSourceByApp.get(app) ?? 0);
    const appQueueMs = Math.max(usualQueueMs, lateInQueueByApp.get(app) ?? usualQueueMs);
    return [app, Math.ceil(appSourceMs + appQueueMs)] as const;
  });
  const slowestFirst = totalLags.sort(([, aMs], [, bMs]) => bMs - aMs);
  const late = slowestFirst.slice(0, lateMax);
  // `lag_ms` applies to every app that is not in `late`. If some late apps did not fit, `lag_ms` must cover them too.
  const slowestUnlistedMs = slowestFirst[late.length]?.[1];
  const lagMs = slowestUnlistedMs ?? Math.ceil(sourceMs + usualQueueMs);
  return late.length > 0 ? { lag_ms: lagMs, late } : { lag_ms: lagMs };
}

/** Returns each late app's longest wait. An app can have changes waiting in several queues. */
function longestWaitByApp(outbox: Outbox, nowMs: number): Map<string, number> {
  const waits = new Map<string, number>();
  for (const [app, sinceMs] of outbox.lateApps()) {
    const waitMs = nowMs - sinceMs;
    waits.set(app, Math.max(waitMs, waits.get(app) ?? waitMs));
  }
  return waits;
}
