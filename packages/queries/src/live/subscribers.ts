/**
 * Attaches clients to live queries (SQL subscriptions), inside the live-query thread. A client names its query by SQL
 * or by id, and begins in one of three ways:
 *
 * - A new client gets the columns, and then fetches the rows in chunks, so that a slow client delays no other.
 * - A client that reconnects with `from`, the id of its last change, gets only the changes that it missed.
 * - If those changes are no longer kept, the client gets an error. With `mayReset`, it instead gets a `reset` line,
 *   and starts over.
 */
import { asAppError, messageOf, must } from "@patina/base";
import { assertNoSecretTables } from "@patina/database/threads";
import { systemNow } from "@patina/system";
import { unknownQuery } from "../engine/limits.ts";
import type { LiveQueries } from "../engine/live-queries.ts";
import { type LiveRow, liveRowLine } from "../engine/live-rows.ts";
import type { LiveView } from "../engine/live-view.ts";
import type { LiveQueriesConfig } from "./config.ts";
import type { LiveJoin, LiveReply } from "./protocol.ts";
import { NO_CALLER, QueryRetention } from "./query-retention.ts";

/** Rows that a client has not fetched yet, as of the time it joined. */
interface Cursor {
  readonly rows: readonly LiveRow[];
  at: number;
  readonly endOfQueryLine: string;
}

type Reply = (reply: LiveReply) => void;

/** The `from` of a client that is not resuming. */
const FROM_START = 0;

/** A chunk ends at this many characters, however few rows it has. */
const CHUNK_CHARS = 1 << 20;

export class Subscribers {
  readonly #live: LiveQueries;
  readonly #config: LiveQueriesConfig;
  /**
   * Each client's query id and caller, by client number. A client is one subscription. A caller is a user of the API,
   * whose clients all count against that caller's share of the limits.
   */
  readonly #clients = new Map<number, { readonly id: string; readonly caller: string }>();
  readonly #cursors = new Map<number, Cursor>();
  /** Keeps each query while it has clients, and for a while afterwards. */
  readonly #retention: QueryRetention;

  constructor(live: LiveQueries, config: LiveQueriesConfig) {
    this.#live = live;
    this.#config = config;
    this.#retention = new QueryRetention(live, config);
  }

  /** Attaches a client to a query, or throws. No change is applied during `reply`, so the client misses no change. */
  async join(request: LiveJoin, reply: Reply, attempt: "first" | "retry" = "first"): Promise<void> {
    const { from = FROM_START, mayReset = false, skipRows, share: caller = NO_CALLER } = request.options;
    const beganMs = systemNow().monotonicMs;
    const hasSentSql = typeof request.query !== "string";
    const acceptsFreshStart = from === FROM_START || mayReset;
    // A newly created query has no past changes, so it is useless to a client that insists on resuming.
    const mayCreate = hasSentSql && acceptsFreshStart;
    const id = this.#findOrCreateQuery(request, caller, mayCreate);
    this.#clients.set(request.client, { id, caller });
    this.#retention.addClient(id, caller);
    try {
      let resetLine = "";
      if (from !== FROM_START) {
        // Try to resume. `#live.join` calls back with the query's current state (`view`).
        const needsRows = false;
        const outcome = await this.#live.join(id, needsRows, (view) => resume(view, from, mayReset, reply));
        if (outcome === "resumed") return;
        resetLine = outcome.resetLine;
      }
      // The client is new, or could not resume. Unlike resuming, this may have to wait for the query's rows.
      await this.#live.join(id, !skipRows, (view) => reply(this.#startAfresh(view, request, resetLine, beganMs)));
    } catch (thrown) {
      // The client may have disconnected during the wait, in which case a retry is pointless.
      const isStillConnected = this.#clients.has(request.client);
      this.leave(request.client);
      if (!isStillConnected || attempt === "retry") throw thrown;
      // A schema change may have ended the existing query. Retry once, which creates a new query from the client's SQL.
      const hasQueryEnded = asAppError(thrown).code === "subscription-unknown";
      if (mayCreate && hasQueryEnded) return this.join(request, reply, "retry");
      throw thrown;
    }
  }

  nextRows(client: number): LiveReply {
    const cursor = must(this.#cursors.get(client), "rows to fetch");
    let lines = "";
    for (const row of cursor.rows.slice(cursor.at, cursor.at + this.#config.rowsPerChunk)) {
      lines += liveRowLine(row);
      cursor.at++;
      if (lines.length > CHUNK_CHARS) break;
    }
    if (cursor.at < cursor.rows.length) return { kind: "rows", lines, isLast: false };
    this.#cursors.delete(client);
    return { kind: "rows", lines: lines + cursor.endOfQueryLine, isLast: true };
  }

  leave(client: number): void {
    const joined = this.#clients.get(client);
    this.#clients.delete(client);
    this.#cursors.delete(client);
    if (joined !== undefined) this.#retention.removeClient(joined.id, joined.caller);
  }

  /** Returns the caller whose share of the limits pays for the query's full runs. */
  lastCallerOf(id: string): string {
    return this.#retention.lastCaller(id);
  }

  onEnded(id: string): void {
    this.#retention.forget(id);
  }

  /** Returns the id of the requested query. Throws if there is none, or if the client may not read its tables. */
  #findOrCreateQuery({ query, options }: LiveJoin, caller: string, mayCreate: boolean): string {
    const isId = typeof query === "string";
    // Near the limits that all queries share, free the memory of other queries that have no clients.
    if (this.#live.isNearSharedLimits) {
      const idToKeep = isId ? query : this.#live.find(query);
      this.#retention.makeUnusedDormant(idToKeep);
    }
    if (isId) {
      if (!this.#retention.has(query)) throw unknownQuery(query);
      if (options.mayReadSecrets !== true) assertNoSecretTables(this.#live.sqlOf(query));
      return query;
    }
    if (options.mayReadSecrets !== true) assertNoSecretTables(query.sql);
    const id = mayCreate ? this.#live.open(query, caller) : this.#live.find(query);
    if (id === undefined) throw unknownQuery("with this text and these parameters");
    return id;
  }

  /**
   * Returns the first reply for a client that starts from the beginning. If the client wants rows, the reply has the
   * columns, while the rows and the `eoq` (end of query) line are saved in a cursor, for `nextRows`.
   */
  #startAfresh(view: LiveView, { options, client }: LiveJoin, resetLine: string, beganMs: number): LiveReply {
    const { id, hash, columns, changeId } = view;
    const time = (systemNow().monotonicMs - beganMs) / 1000;
    const head = `${resetLine}${JSON.stringify({ columns })}\n`;
    const endOfQueryLine = `${JSON.stringify({ eoq: { time, change_id: changeId } })}\n`;
    if (options.skipRows) {
      // A client of the Corrosion-compatible API that skips the rows expects no columns and no `eoq` line either.
      const lines = options.isCorrosion === true ? "" : head + endOfQueryLine;
      return { kind: "joined", id, hash, lines, hasRows: false };
    }
    this.#cursors.set(client, { rows: view.rows(), at: 0, endOfQueryLine });
    return { kind: "joined", id, hash, lines: head, hasRows: true };
  }
}

/** Sends the changes that the client missed. If they are no longer kept, returns a reset line if allowed, or throws. */
function resume(view: LiveView, from: number, mayReset: boolean, reply: Reply): "resumed" | { resetLine: string } {
  try {
    reply({ kind: "joined", id: view.id, hash: view.hash, lines: view.changesAfter(from), hasRows: false });
    return "resumed";
  } catch (thrown) {
    if (!mayReset) throw thrown;
    return { resetLine: `${JSON.stringify({ reset: { reason: messageOf(thrown) } })}\n` };
  }
}
