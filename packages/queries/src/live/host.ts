/**
 * The main thread's entry point to live queries, which are subscriptions that stream every change of a SELECT's result.
 * The queries are evaluated in a separate thread, and this class connects their clients to it:
 *
 * 1. The API calls `open`. The client takes one of a limited number of slots, and the thread attaches it to its query.
 * 2. The client's stream fetches the current rows from the thread, in chunks.
 * 3. The daemon reports every changed row to `onChanged`. The thread answers with the change lines of each affected
 *    query, which are queued for all of that query's clients.
 * 4. A client may also ask for _marks_. A mark is a line that follows its changes once its rows are consistent.
 */
import { AppError, type ChangedRow, FairShares } from "@patina/base";
import { assertShortSql } from "@patina/database/threads";
import { monotonicMs } from "@patina/system";
import { evictionError } from "../engine/limits.ts";
import { type LiveParams } from "../engine/live-parameters.ts";
import { ChangeDispatcher } from "./change-dispatcher.ts";
import { LiveClient, type RowsChunk } from "./client.ts";
import { defaultLiveQueriesConfig, type LiveQueriesConfig } from "./config.ts";
import { MarkWaiters } from "./marks.ts";
import {
  errorOf,
  type LiveJoin,
  type LiveEvent,
  type LiveQueryCost,
  type LiveReply,
  type LiveStreamOptions,
} from "./protocol.ts";
import { LiveThread } from "./thread.ts";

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
   * A fixed first change id for new queries. By default, each query starts at a random id. With a fixed one, a client
   * that resumes with a change id of an earlier query could be sent the wrong changes.
   */
  readonly firstChangeId?: number;
  readonly onWarning?: (text: string) => void;
}

/**
 * One of the `clientsMax` slots. A client is one subscription, and its _caller_ is whoever opened it. When all slots
 * are taken, a caller with few clients can evict a client of the caller with the most, even one that is still joining.
 */
interface ClientSlot {
  /** Evicts the client: it rejects the request of a joining client, and ends the stream of a joined one. */
  end: (error: AppError) => void;
}

const stopping = (): AppError =>
  new AppError("not-ready", "the agent is stopping", { hint: "Subscribe at another agent." });

function rowFormatOf({ isCorrosion, isRanked }: LiveStreamOptions): "typed" | "ranked" | "plain" {
  if (isCorrosion === true) return "typed"; // For clients of Corrosion, whose API Patina also serves.
  if (isRanked === true) return "ranked"; // Each row has a number by which the client sorts it.
  return "plain";
}

export class LiveQueriesHost {
  readonly #config: LiveQueriesConfig;
  readonly #onWarning: HostOptions["onWarning"];
  readonly #thread: LiveThread;
  readonly #clientsByQuery = new Map<string, Set<LiveClient>>();
  /** Sends the keys of changed rows to the thread, as long as it needs them. */
  readonly #dispatcher: ChangeDispatcher;
  readonly #marks = new MarkWaiters();
  readonly #slots = new FairShares<ClientSlot>();
  /** The thread knows each client by a running number. */
  #lastClientNumber = 0;
  #isClosed = false;

  /** `path` is an existing database file. The journal, from which clients resume, is kept beside it. */
  constructor(path: string, { config = defaultLiveQueriesConfig, firstChangeId, onWarning }: HostOptions = {}) {
    this.#config = config;
    this.#onWarning = onWarning;
    this.#thread = new LiveThread(
      { path, config, firstChangeId },
      { onEvent: (event) => this.#onEvent(event), onLost: (error) => this.#endAll(error) },
    );
    this.#dispatcher = new ChangeDispatcher(config, this.#thread, this.#marks, monotonicMs);
  }

  /**
   * Reports committed rows. Call it in the same event-loop iteration as the commit, because marks are correct only if
   * no commit is unreported.
   */
  onChanged(rows: readonly ChangedRow[]): void {
    this.#dispatcher.add(rows);
  }

  /**
   * Opens a live query, or joins an existing one with the same text and parameters. Throws `subscription-unsupported`,
   * `sql-error`, `sql-deadline`, `too-many`, `bad-request` for a long text, `right-missing`, or, with `from`,
   * `subscription-unknown`. Aborting `signal` cancels the query's first run, unless another client is waiting for it.
   */
  async open(sql: string, params: LiveParams, options: LiveStreamOptions, signal?: AbortSignal): Promise<LiveStream> {
    assertShortSql(sql);
    return this.#join({ sql, params, form: rowFormatOf(options) }, options, signal);
  }

  /**
   * Joins a live query by its id. Throws `subscription-unknown` when the query, or its changes since `from`, no longer
   * exist.
   */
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
    this.#dispatcher.close();
    await this.#thread.close(stopping());
  }

  async #join(query: LiveJoin["query"], options: LiveStreamOptions, signal?: AbortSignal): Promise<LiveStream> {
    signal?.throwIfAborted();
    if (this.#isClosed) throw stopping();
    const caller = options.share ?? "";
    this.#evictClientIfFull(caller);
    this.#dispatcher.onClientJoining();
    const request: LiveJoin = { kind: "join", query, options, client: ++this.#lastClientNumber };
    const leave = (): void => this.#sendLeave(request.client);
    signal?.addEventListener("abort", leave);
    return new Promise((resolve, reject) => {
      // Losing the slot while joining rejects the request. `#admit` later replaces `end`, so that it ends the stream.
      const slot: ClientSlot = {
        end: (error) => {
          leave();
          reject(error);
        },
      };
      this.#slots.hold(slot, caller);
      // The client is admitted within the callback, because the thread's next event may already be a change for it.
      this.#thread.ask(request, (reply) => {
        signal?.removeEventListener("abort", leave);
        const wasEvicted = !this.#slots.has(slot);
        if (reply.kind === "joined" && !wasEvicted) return resolve(this.#admit(request, reply, slot));
        // Either the join has failed, or the slot went to another caller, in which case `end` has already rejected.
        this.#dispatcher.onClientGone();
        this.#slots.delete(slot);
        if (reply.kind === "failed") reject(errorOf(reply.failure));
      });
    });
  }

  /**
   * At the limit, evicts a client of the caller that has the most. Throws `too-many` if the new caller
   * already has its fair share.
   */
  #evictClientIfFull(caller: string): void {
    const { size } = this.#slots;
    if (size < this.#config.clientsMax) return;
    const loser = this.#slots.itemToEvictFor(caller);
    if (loser === undefined)
      throw new AppError("too-many", `${size} clients already follow live queries`, { hint: "Use another agent." });
    this.#slots.delete(loser);
    loser.end(evictionError("clients"));
  }

  /** Creates the stream of a client that the thread has attached to its query. */
  #admit(
    { client: number, options }: LiveJoin,
    joined: Extract<LiveReply, { kind: "joined" }>,
    slot: ClientSlot,
  ): LiveStream {
    const { id, hash, lines: head, hasRows } = joined;
    const queryClients = this.#clientsByQuery.get(id) ?? new Set();
    const client: LiveClient = new LiveClient(this.#config, {
      head, // The lines to send first.
      hasBareErrors: options.isCorrosion === true, // Corrosion's clients cannot parse an error's `code` and `hint`.
      isMarked: options.isMarked === true,
      fetchRows: hasRows ? async () => this.#fetchRows(client, number) : undefined,
      onGone: () => {
        this.#dispatcher.onClientGone();
        this.#slots.delete(slot);
        queryClients.delete(client);
        this.#marks.forget(id, client);
        if (queryClients.size === 0) this.#clientsByQuery.delete(id);
        this.#sendLeave(number);
      },
    });
    slot.end = (error) => client.fail(error);
    this.#clientsByQuery.set(id, queryClients.add(client));
    if (client.isMarked) {
      this.#marks.add(id, client, monotonicMs());
      this.#dispatcher.dispatchSoon(); // The thread's reply shows whether the first mark can be sent.
    }
    return { id, hash, lines: client };
  }

  #sendLeave(client: number): void {
    if (this.#thread.isRunning) this.#thread.ask({ kind: "leave", client }, () => undefined);
  }

  async #fetchRows(client: LiveClient, number: number): Promise<RowsChunk | undefined> {
    const reply = await new Promise<LiveReply>((resolve) =>
      this.#thread.ask({ kind: "rows", client: number }, resolve),
    );
    if (reply.kind === "failed") client.fail(reply.failure);
    return reply.kind === "rows" ? reply : undefined;
  }

  #onEvent(event: LiveEvent): void {
    switch (event.kind) {
      case "changed":
        return this.#deliverChanges(event);
      case "exact": // The query has just been run in full, so its rows are consistent.
        return this.#marks.send(event.id);
      case "ended":
        return this.#clientsByQuery.get(event.id)?.forEach((client) => client.fail(event.failure));
      case "warning":
        return this.#onWarning?.(event.text);
    }
  }

  #deliverChanges({ queries }: Extract<LiveEvent, { kind: "changed" }>): void {
    const nowMs = monotonicMs();
    for (const { id, lines, count, run } of queries) {
      const bytes = Buffer.byteLength(lines);
      for (const client of this.#clientsByQuery.get(id) ?? []) {
        if (client.isMarked) this.#marks.add(id, client, nowMs);
        client.push(lines, count, bytes, run);
      }
    }
    this.#dispatcher.pollForMarks();
  }

  #endAll(error: AppError): void {
    this.#dispatcher.onThreadLost();
    for (const clients of this.#clientsByQuery.values()) for (const client of clients) client.fail(error);
  }
}
