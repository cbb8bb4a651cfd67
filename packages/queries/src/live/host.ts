/**
 * The main thread's entry point to live queries, which are subscriptions that stream every change of a SELECT's result.
 * The API opens subscriptions here, and the daemon reports every changed row. The queries themselves are evaluated in a
 * separate thread. This class keeps the clients, their queued lines and the queued keys, each with a limit, and sends
 * the _marks_ that tell a client when its rows are consistent.
 *
 *   onChanged ──► ChangedKeys ──► thread: updates the queries ──► journal ──► lines ──► each client of the query
 *                                    └─► child processes, which run queries in full
 */
import { AppError, type ChangedRow, FairShares } from "@patina/base";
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
  type LiveEvent,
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
  /**
   * A fixed first change id for new queries. The default is random, which alone prevents a client from resuming with
   * the id of another query's change.
   */
  readonly firstChangeId?: number;
  readonly onWarning?: (text: string) => void;
}

/** A client's slot under `clientsMax`, which it holds from its request on. `end` disconnects the client. */
interface ClientSlot {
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
  #lastClientNumber = 0;
  /** The number of clients, including those that are still joining. */
  #clientCount = 0;
  readonly #slots = new FairShares<ClientSlot>();
  /** True while a batch of keys is scheduled, or is waiting for the thread's reply. */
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

  /**
   * Reports committed rows. Call it in the same event-loop iteration as the commit, because marks are correct only if
   * no commit is unreported.
   */
  onChanged(rows: readonly ChangedRow[]): void {
    if (!this.#wantsChanges) return;
    for (const { table, key } of rows) {
      this.#changed.add(table, key);
      this.#hasNewSchema ||= table === SCHEMAS_TABLE_NAME;
    }
    this.#dispatchSoon();
  }

  /**
   * Opens a live query, or joins an existing one with the same text and parameters. Throws `subscription-unsupported`,
   * `sql-error`, `sql-deadline`, `too-many`, `bad-request` for a long text, `right-missing`, or, with `from`,
   * `subscription-unknown`. Aborting `signal` cancels the query's first run, unless another client is waiting for it.
   */
  async open(sql: string, params: LiveParams, options: LiveStreamOptions, signal?: AbortSignal): Promise<LiveStream> {
    assertShortSql(sql);
    const nativeForm = options.isRanked === true ? "ranked" : "plain";
    return this.#join({ sql, params, form: options.isCorrosion === true ? "typed" : nativeForm }, options, signal);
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
    this.#clientCount++;
    this.#wantsChanges = true;
    const request: LiveJoin = { kind: "join", query, options, client: ++this.#lastClientNumber };
    const leave = (): void => this.#leave(request.client);
    signal?.addEventListener("abort", leave);
    return new Promise((resolve, reject) => {
      // Losing the slot while joining rejects the request. `#admit` later replaces `end`, so that it ends the stream.
      const slot: ClientSlot = {
        end: (error) => {
          leave();
          reject(error);
        },
      };
      this.#slots.hold(slot, share);
      this.#thread.ask(request, (reply) => {
        signal?.removeEventListener("abort", leave);
        if (reply.kind === "joined" && this.#slots.has(slot)) return resolve(this.#admit(request, reply, slot));
        // Either the join has failed, or the slot went to another caller, in which case `end` has already rejected.
        this.#clientCount--;
        this.#slots.delete(slot);
        if (reply.kind === "failed") reject(errorOf(reply.failure));
      });
    });
  }

  /**
   * At the limit, disconnects a client of the caller that has the most. Throws `too-many` if the new caller, `share`,
   * already has its fair share.
   */
  #makeRoom(share: string): void {
    const { size } = this.#slots;
    if (size < this.#config.clientsMax) return;
    const loser = this.#slots.itemToEvictFor(share);
    if (loser === undefined)
      throw new AppError("too-many", `${size} clients already follow live queries`, { hint: "Use another agent." });
    this.#slots.delete(loser);
    loser.end(displaced("clients"));
  }

  #admit(
    { client: number, options }: LiveJoin,
    joined: Extract<LiveReply, { kind: "joined" }>,
    slot: ClientSlot,
  ): LiveStream {
    const { id, hash, lines: head, hasRows } = joined;
    const siblings = this.#clientsByQuery.get(id) ?? new Set();
    const client: LiveClient = new LiveClient(this.#config, {
      head,
      hasBareErrors: options.isCorrosion === true,
      isMarked: options.isMarked === true,
      fetchRows: hasRows ? async () => this.#fetchRows(client, number) : undefined,
      onGone: () => {
        this.#clientCount--;
        this.#slots.delete(slot);
        siblings.delete(client);
        this.#marks.forget(id, client);
        if (siblings.size === 0) this.#clientsByQuery.delete(id);
        this.#leave(number);
      },
    });
    slot.end = (error) => client.fail(error);
    this.#clientsByQuery.set(id, siblings.add(client));
    if (client.isMarked) {
      this.#marks.add(id, client, monotonicMs());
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

  /** Sends one batch of keys to the thread. Further keys accumulate until the thread has replied. */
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
    const overdue = this.#marks.waitingSince(monotonicMs() - markWithinMs);
    this.#thread.askWithin(threadSilentMs, { kind: "changes", ...batch, overdue }, (reply) => {
      // The batch's keys are lost, so the thread is replaced, and every query has to run in full again.
      if (reply.kind === "failed") this.#thread.fail(reply.failure.message);
      // All queries are dormant and no client is joining, so changed keys need not be collected any more.
      if (reply.kind === "applied" && !reply.isAwake && this.#clientCount === 0) this.#wantsChanges = false;
      if (!this.#changed.isEmpty) return this.#dispatch();
      this.#isDispatching = false;
      // No keys are pending, so every query that is not in a full run is consistent now.
      if (reply.kind === "applied") this.#marks.sendExcept(reply.running);
      this.#askForMarks();
    });
  }

  /**
   * Polls the thread while clients are waiting for a mark. After a full run, a query catches up without telling this
   * thread, and there may be no further commit whose reply would reveal that.
   */
  #askForMarks(): void {
    if (!this.#marks.hasWaiters || this.#isDispatching || this.#isClosed) return;
    this.#markTimer ??= setTimeout(() => {
      this.#markTimer = undefined;
      if (this.#marks.hasWaiters) this.#dispatchSoon();
    }, this.#config.markEveryMs);
  }

  #onNews(news: LiveEvent): void {
    if (news.kind === "warning") return this.#onWarning?.(news.text);
    // `exact` means that a full run has finished, after which the query's rows are consistent.
    if (news.kind === "exact") return this.#marks.send(news.id);
    if (news.kind === "ended") return this.#clientsByQuery.get(news.id)?.forEach((client) => client.fail(news.failure));
    const nowMs = monotonicMs();
    for (const { id, lines, count, run } of news.queries) {
      const bytes = Buffer.byteLength(lines);
      for (const client of this.#clientsByQuery.get(id) ?? []) {
        if (client.isMarked) this.#marks.add(id, client, nowMs);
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
