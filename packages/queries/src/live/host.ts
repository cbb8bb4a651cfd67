/**
 * Live queries as the main thread sees them. It receives the changed rows and feeds every client's stream. The queries live in a
 * thread of their own; clients, queued lines and queued keys are here, all of them with limits.
 *
 *   onChanged ──► ChangedKeys ──► thread: what did that change? ──► journal ──► lines ──► each client of the query
 *                                    └─► processes, for runs of whole queries
 */
import { AppError, type ChangedRow, Shares } from "@patina/base";
import { SCHEMAS_TABLE_NAME } from "@patina/database";
import { assertShortSql } from "@patina/database/threads";
import { monotonicMs } from "@patina/system";
import { ChangedKeys } from "../engine/changed-keys.js";
import { displaced } from "../engine/limits.js";
import { type LiveParams } from "../engine/live-parameters.js";
import { LiveClient, type RowsChunk } from "./client.js";
import { defaultLiveQueriesConfig, type LiveQueriesConfig } from "./config.js";
import { MarkWaiters } from "./marks.js";
import {
  errorOf,
  type LiveJoin,
  type LiveNews,
  type LiveQueryCost,
  type LiveReply,
  type LiveStreamOptions,
} from "./protocol.js";
import { LiveThread } from "./thread.js";

/** One client's subscription. */
export interface LiveStream {
  readonly id: string;
  readonly hash: string;
  /** NDJSON, one or more lines at a time, until the client leaves or the query ends. An error is the last line. */
  readonly lines: AsyncGenerator<string, void, void>;
}

export interface HostOptions {
  readonly config?: LiveQueriesConfig;
  /** Where the change ids of new queries begin. Only random ones, the default, keep a client from resuming in another query's changes. */
  readonly firstChangeId?: number;
  readonly onWarning?: (text: string) => void;
}

/** A client, from its request on. */
interface Place {
  end: (error: AppError) => void;
}

const stopping = (): AppError =>
  new AppError("not-ready", "the agent is stopping", { hint: "Subscribe at another agent." });

export class LiveQueriesHost {
  readonly #config: LiveQueriesConfig;
  readonly #onWarning: HostOptions["onWarning"];
  readonly #thread: LiveThread;
  readonly #clientsByQuery = new Map<string, Set<LiveClient>>();
  readonly #changed: ChangedKeys;
  readonly #marks = new MarkWaiters();
  #markTimer: NodeJS.Timeout | undefined;
  #hasNewSchema = false;
  /** False while the thread is known to have only dormant queries. */
  #wantsChanges = false;
  #lastClient = 0;
  /** Including those that are joining. */
  #clients = 0;
  readonly #places = new Shares<Place>();
  #isDispatching = false;
  #isClosed = false;

  /** `path` is an existing database file. The journal is kept beside it. */
  constructor(path: string, { config = defaultLiveQueriesConfig, firstChangeId, onWarning }: HostOptions = {}) {
    this.#config = config;
    this.#onWarning = onWarning;
    this.#changed = new ChangedKeys(config.keysPendingMax);
    this.#thread = new LiveThread(
      { path, config, firstChangeId },
      { onNews: (news) => this.#onNews(news), onLost: (error) => this.#endAll(error) },
    );
  }

  /** Reports committed rows. Call it in the commit's turn of the event loop: marks rely on no commit being unreported. */
  onChanged(rows: readonly ChangedRow[]): void {
    if (!this.#wantsChanges) return;
    for (const { table, key } of rows) {
      this.#changed.add(table, key);
      this.#hasNewSchema ||= table === SCHEMAS_TABLE_NAME;
    }
    this.#dispatchSoon();
  }

  /**
   * Opens a live query, or joins a query with the same text and parameters. Throws `subscription-unsupported`, `sql-error`,
   * `sql-deadline`, `too-many`, `bad-request` for a long text, `right-missing`, or, with `from`, `subscription-unknown`.
   * `signal` ends a first run that no other client waits for.
   */
  async open(sql: string, params: LiveParams, options: LiveStreamOptions, signal?: AbortSignal): Promise<LiveStream> {
    assertShortSql(sql);
    const own = options.isRanked === true ? "ranked" : "plain";
    return this.#join({ sql, params, form: options.isCorrosion === true ? "typed" : own }, options, signal);
  }

  /** Joins a live query by its id. Throws `subscription-unknown` when the query, or its changes since `from`, no longer exist. */
  async attach(id: string, options: LiveStreamOptions): Promise<LiveStream> {
    return this.#join(id, options);
  }

  async list(): Promise<readonly LiveQueryCost[]> {
    if (this.#isClosed) throw stopping();
    const reply = await new Promise<LiveReply>((resolve) => this.#thread.ask({ kind: "list" }, resolve));
    if (reply.kind === "failed") throw errorOf(reply.failure);
    return reply.kind === "listed" ? reply.queries : [];
  }

  /** Ends the thread and every stream, each with an error line. The queries stay in the journal. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#wantsChanges = false;
    clearTimeout(this.#markTimer);
    await this.#thread.close(stopping());
  }

  async #join(query: LiveJoin["query"], options: LiveStreamOptions, signal?: AbortSignal): Promise<LiveStream> {
    signal?.throwIfAborted();
    if (this.#isClosed) throw stopping();
    const share = options.share ?? "";
    this.#makeRoom(share);
    this.#clients++;
    this.#wantsChanges = true;
    const request: LiveJoin = { kind: "join", query, options, client: ++this.#lastClient };
    const leave = (): void => this.#leave(request.client);
    signal?.addEventListener("abort", leave);
    return new Promise((resolve, reject) => {
      const place: Place = { end: (error) => (leave(), reject(error)) };
      this.#places.hold(place, share);
      this.#thread.ask(request, (reply) => {
        signal?.removeEventListener("abort", leave);
        if (reply.kind === "joined" && this.#places.has(place)) return resolve(this.#admit(request, reply, place));
        this.#clients--;
        this.#places.delete(place);
        if (reply.kind === "failed") reject(errorOf(reply.failure));
      });
    });
  }

  /** At the limit, the caller with the most clients loses one. Throws `too-many` if this caller has its share. */
  #makeRoom(share: string): void {
    const { size } = this.#places;
    if (size < this.#config.clientsMax) return;
    const loser = this.#places.loserFor(share);
    if (loser === undefined)
      throw new AppError("too-many", `${size} clients already follow live queries`, { hint: "Use another agent." });
    this.#places.delete(loser);
    loser.end(displaced("clients"));
  }

  #admit(
    { client: number, options }: LiveJoin,
    joined: Extract<LiveReply, { kind: "joined" }>,
    place: Place,
  ): LiveStream {
    const { id, hash, lines: head, hasRows } = joined;
    const siblings = this.#clientsByQuery.get(id) ?? new Set();
    const client: LiveClient = new LiveClient(this.#config, {
      head,
      hasBareErrors: options.isCorrosion === true,
      isMarked: options.isMarked === true,
      fetchRows: hasRows ? async () => this.#fetchRows(client, number) : undefined,
      onGone: () => {
        this.#clients--;
        this.#places.delete(place);
        siblings.delete(client);
        this.#marks.forget(id, client);
        if (siblings.size === 0) this.#clientsByQuery.delete(id);
        this.#leave(number);
      },
    });
    place.end = (error) => client.fail(error);
    this.#clientsByQuery.set(id, siblings.add(client));
    if (client.isMarked) {
      this.#marks.owe(id, client, monotonicMs());
      this.#dispatchSoon();
    }
    return { id, hash, lines: client };
  }

  #leave(client: number): void {
    if (this.#thread.isRunning) this.#thread.ask({ kind: "leave", client }, () => undefined);
  }

  async #fetchRows(client: LiveClient, number: number): Promise<RowsChunk | undefined> {
    const reply = await new Promise<LiveReply>((resolve) =>
      this.#thread.ask({ kind: "rows", client: number }, resolve),
    );
    if (reply.kind === "failed") client.fail(reply.failure);
    return reply.kind === "rows" ? reply : undefined;
  }

  #dispatchSoon(): void {
    if (this.#isDispatching) return;
    this.#isDispatching = true;
    setImmediate(() => this.#dispatch()); // All changes of one event-loop turn go together.
  }

  /** Sends one request's worth of keys. More of them gather while the thread is busy. */
  #dispatch(): void {
    if (!this.#wantsChanges) {
      this.#changed.clear();
      this.#isDispatching = false;
      return;
    }
    const { keysPerRequestMax, threadSilentMs, markWithinMs } = this.#config;
    const hasNewSchema = this.#hasNewSchema;
    this.#hasNewSchema = false;
    const batch = {
      hasNewSchema,
      overflown: this.#changed.takeOverflown(),
      changes: this.#changed.take(keysPerRequestMax),
    };
    const overdue = this.#marks.owedSince(monotonicMs() - markWithinMs);
    this.#thread.askWithin(threadSilentMs, { kind: "changes", ...batch, overdue }, (reply) => {
      // The keys are lost, so no query may go on without a whole run.
      if (reply.kind === "failed") this.#thread.fail(reply.failure.message);
      if (reply.kind === "applied" && !reply.isAwake && this.#clients === 0) this.#wantsChanges = false;
      if (!this.#changed.isEmpty) return this.#dispatch();
      this.#isDispatching = false;
      if (reply.kind === "applied") this.#marks.sendExcept(reply.running);
      this.#askForMarks();
    });
  }

  /** A query applies keys after its whole run on its own, and no further commit may come to ask about them. */
  #askForMarks(): void {
    if (!this.#marks.isOwed || this.#isDispatching || this.#isClosed) return;
    this.#markTimer ??= setTimeout(() => {
      this.#markTimer = undefined;
      if (this.#marks.isOwed) this.#dispatchSoon();
    }, this.#config.markEveryMs);
  }

  #onNews(news: LiveNews): void {
    if (news.kind === "warning") return this.#onWarning?.(news.text);
    if (news.kind === "exact") return this.#marks.send(news.id);
    if (news.kind === "ended") return this.#clientsByQuery.get(news.id)?.forEach((client) => client.fail(news.failure));
    const nowMs = monotonicMs();
    for (const { id, lines, count, run } of news.queries) {
      const bytes = Buffer.byteLength(lines);
      for (const client of this.#clientsByQuery.get(id) ?? []) {
        if (client.isMarked) this.#marks.owe(id, client, nowMs);
        client.push(lines, count, bytes, run);
      }
    }
    this.#askForMarks();
  }

  #endAll(error: AppError): void {
    this.#wantsChanges = false;
    for (const clients of this.#clientsByQuery.values()) for (const client of clients) client.fail(error);
  }
}
