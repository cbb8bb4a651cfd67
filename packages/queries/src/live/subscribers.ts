/**
 * Tracks the clients of live queries (SQL subscriptions) inside the live-query thread. It attaches each client to its
 * query, and gives it either the current rows, or the changes that it missed while it was disconnected. Rows are sent
 * in chunks on request, so that a slow client delays no other. A query that has lost its last client first becomes
 * dormant, and is later closed.
 */
import { asAppError, messageOf, must } from "@patina/base";
import { refuseSecrets } from "@patina/database/threads";
import { systemNow } from "@patina/system";
import { type LiveQueries, type LiveView, unknownQuery } from "../engine/live-queries.js";
import { type LiveRow, liveRowLine } from "../engine/live-rows.js";
import type { LiveQueriesConfig } from "./config.js";
import type { LiveJoin, LiveReply } from "./protocol.js";

/** Rows that a client has not fetched yet, as of the time it joined. */
interface Cursor {
  readonly rows: readonly LiveRow[];
  at: number;
  readonly lastLine: string;
}

interface Use {
  clients: number;
  /** The caller against whom the query's runs are counted, which is the last caller that joined. */
  readonly share: string;
  /** The timers that make the query dormant and close it. They run only while it has no clients. */
  timers: readonly NodeJS.Timeout[];
}

/** A chunk ends at this many characters, however few rows it has. */
const CHUNK_CHARS = 1 << 20;

export class Subscribers {
  readonly #live: LiveQueries;
  readonly #config: LiveQueriesConfig;
  /** The query and the caller of each client, by the client's number. */
  readonly #queryOf = new Map<number, { readonly id: string; readonly share: string }>();
  readonly #cursors = new Map<number, Cursor>();
  readonly #uses = new Map<string, Use>();

  constructor(live: LiveQueries, config: LiveQueriesConfig) {
    this.#live = live;
    this.#config = config;
    for (const { id } of live.list()) this.#uses.set(id, { clients: 0, share: "", timers: this.#endLater(id) });
  }

  /** Attaches a client to a query, or throws. `reply` is called between two changes, so that the client misses none. */
  async join(request: LiveJoin, reply: (reply: LiveReply) => void, isRetry = false): Promise<void> {
    const { from = 0, mayReset = false, skipRows } = request.options;
    const beganMs = systemNow().monotonicMs;
    // Only a client that sent the SQL, rather than a query's id, can create the query. It must also be willing to start
    // from the beginning, which `from` = 0 stands for.
    const mayOpen = (from === 0 || mayReset) && typeof request.query !== "string";
    const id = this.#enter(request, mayOpen);
    try {
      // `reset` is undefined if the client has resumed. Otherwise it is the text to send before starting from the
      // beginning.
      const reset = from === 0 ? "" : await this.#live.join(id, false, (view) => resume(view, from, mayReset, reply));
      if (reset === undefined) return;
      await this.#live.join(id, !skipRows, (view) => reply(this.#begin(view, request, reset, beganMs)));
    } catch (thrown) {
      const hasLeft = !this.#queryOf.has(request.client);
      this.leave(request.client);
      // The existing query belonged to an older schema, and has ended. The retry opens a new one.
      if (mayOpen && !isRetry && !hasLeft && asAppError(thrown).code === "subscription-unknown")
        return this.join(request, reply, true);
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
    return { kind: "rows", lines: lines + cursor.lastLine, isLast: true };
  }

  leave(client: number): void {
    const { id = "", share = "" } = this.#queryOf.get(client) ?? {};
    this.#live.callers.release(id, share);
    const use = this.#uses.get(id);
    this.#queryOf.delete(client);
    this.#cursors.delete(client);
    if (use === undefined || --use.clients > 0) return;
    use.timers = this.#endLater(id);
    // A query that has had no result yet cannot be resumed, so it is closed at once.
    this.#live.closeIfNew(id);
  }

  shareOf(id: string): string {
    return this.#uses.get(id)?.share ?? "";
  }

  onEnded(id: string): void {
    this.#uses.get(id)?.timers.forEach(clearTimeout);
    this.#uses.delete(id);
  }

  /** Counts the client, so that its query is kept, and returns the query's id. */
  #enter({ query, client, options }: LiveJoin, mayOpen: boolean): string {
    // Near the shared limits, free the memory of queries without clients. If `query` is a string, it is a query's id.
    if (this.#live.isCrowded) this.#makeIdleQueriesDormant(typeof query === "string" ? query : this.#live.find(query));
    if (typeof query === "string" && !this.#uses.has(query)) throw unknownQuery(query);
    if (options.mayReadSecrets !== true) refuseSecrets(typeof query === "string" ? this.#live.sqlOf(query) : query.sql);
    const share = options.share ?? "";
    let id: string | undefined;
    if (typeof query === "string") id = query;
    else id = mayOpen ? this.#live.open(query, share) : this.#live.find(query);
    if (id === undefined) throw unknownQuery("with this text and these parameters");
    const use = this.#uses.get(id);
    use?.timers.forEach(clearTimeout);
    this.#uses.set(id, { clients: (use?.clients ?? 0) + 1, share, timers: [] });
    this.#queryOf.set(client, { id, share });
    this.#live.callers.hold(id, share);
    return id;
  }

  /**
   * Starts a client from the beginning. It gets the columns now, and then fetches the rows and the `eoq` (end of query)
   * line.
   */
  #begin(view: LiveView, { options, client }: LiveJoin, reset: string, beganMs: number): LiveReply {
    const { id, hash, columns, changeId } = view;
    const time = (systemNow().monotonicMs - beganMs) / 1000;
    const head = `${reset}${JSON.stringify({ columns })}\n`;
    const lastLine = `${JSON.stringify({ eoq: { time, change_id: changeId } })}\n`;
    if (options.skipRows) {
      return { kind: "joined", id, hash, lines: options.isCorrosion === true ? "" : head + lastLine, hasRows: false };
    }
    this.#cursors.set(client, { rows: view.rows(), at: 0, lastLine });
    return { kind: "joined", id, hash, lines: head, hasRows: true };
  }

  #makeIdleQueriesDormant(exceptId: string | undefined): void {
    for (const [id, { clients }] of this.#uses) if (clients === 0 && id !== exceptId) this.#live.makeDormant(id);
  }

  #endLater(id: string): NodeJS.Timeout[] {
    const { awakeMs, idleMs } = this.#config;
    return [setTimeout(() => this.#live.makeDormant(id), awakeMs), setTimeout(() => this.#live.close(id), idleMs)];
  }
}

/**
 * Sends only the changes that the client missed, and returns undefined. If they have been dropped, it returns the
 * `reset` line, or throws if the client does not accept a reset.
 */
function resume(
  view: LiveView,
  from: number,
  mayReset: boolean,
  reply: (reply: LiveReply) => void,
): string | undefined {
  try {
    reply({ kind: "joined", id: view.id, hash: view.hash, lines: view.changesAfter(from), hasRows: false });
    return undefined;
  } catch (thrown) {
    if (!mayReset) throw thrown;
    return `${JSON.stringify({ reset: { reason: messageOf(thrown) } })}\n`;
  }
}
